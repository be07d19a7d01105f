# The state of actors, queues, runs and pipelines is in the database that store.json in the secret muster-database describes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: muster }
    patch: |
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --logs=/database/store.json }
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: { name: database, mountPath: /database, readOnly: true }
      - op: add
        path: /spec/template/spec/volumes/-
        value: { name: database, secret: { secretName: muster-database, defaultMode: 0440 } }
