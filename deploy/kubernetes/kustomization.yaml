# Edit this file, then: kubectl apply -k deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources: [base]
components:
  - tls # encrypted connections
  - database # the state of actors, queues, runs and pipelines outlives any node
  # - data # disks that outlive the pods
  # - autoscaling # more nodes when processors are busy
images:
  - { name: jobs, newName: jobs, newTag: '1' }
patches:
  - target: { kind: StatefulSet, name: muster }
    # Relative paths of jobs start at the project, which is read-only. Jobs write to ctx.tmpDir and ctx.dataDir.
    patch: |
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --directory=. }
