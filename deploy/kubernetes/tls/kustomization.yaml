# Nodes use the certificates in the secret muster-tls: ca.pem, POD.pem and POD.key for each pod, and runner.pem and runner.key,
# with which they call their peers. Commands in a pod use admin.pem and admin.key, or the runner's if they call jobs or queues.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: muster }
    patch: |
      - { op: test, path: /spec/template/spec/containers/0/args/0, value: --listen=ws://0.0.0.0:7101 }
      - { op: replace, path: /spec/template/spec/containers/0/args/0, value: --listen=wss://0.0.0.0:7101 }
      - { op: test, path: /spec/template/spec/containers/0/args/1, value: --plaintext }
      - { op: replace, path: /spec/template/spec/containers/0/args/1, value: --tls-ca=/tls/ca.pem }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-cert=/tls/$(POD_NAME).pem }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --tls-key=/tls/$(POD_NAME).key }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --runner-cert=/tls/runner.pem }
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --runner-key=/tls/runner.key }
      - { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MUSTER_TLS_CA, value: /tls/ca.pem } }
      - { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MUSTER_TLS_CERT, value: /tls/admin.pem } }
      - { op: add, path: /spec/template/spec/containers/0/env/-, value: { name: MUSTER_TLS_KEY, value: /tls/admin.key } }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: MUSTER_TLS_COORDINATOR_CERT, value: /tls/runner.pem }
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: { name: MUSTER_TLS_COORDINATOR_KEY, value: /tls/runner.key }
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: { name: tls, mountPath: /tls, readOnly: true }
      - op: add
        path: /spec/template/spec/volumes/-
        value: { name: tls, secret: { secretName: muster-tls, defaultMode: 0440 } }
