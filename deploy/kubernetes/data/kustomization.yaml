# Each node keeps its data directory when its pod is replaced: what jobs store there and, without a database, the state of actors.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: muster }
    patch: |
      - op: add
        path: /spec/volumeClaimTemplates
        value:
          - metadata: { name: data } # takes the place of the volume of this name
            spec:
              accessModes: [ReadWriteOnce]
              resources: { requests: { storage: 10Gi } }
