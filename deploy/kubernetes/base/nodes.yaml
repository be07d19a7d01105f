apiVersion: apps/v1
kind: StatefulSet # its pods keep their names, which are the nodes' ids
metadata: { name: muster }
spec:
  serviceName: muster
  replicas: 3
  podManagementPolicy: Parallel
  selector: { matchLabels: { app.kubernetes.io/name: muster } }
  template:
    metadata: { labels: { app.kubernetes.io/name: muster } }
    spec:
      terminationGracePeriodSeconds: 45 # longer than a drain, which takes up to 30 s
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch # otherwise each mount opens the node's private directories to the group
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: muster
          image: jobs
          args:
            # The component tls replaces the first two.
            - --listen=ws://0.0.0.0:7101
            - --plaintext
            - --id=$(POD_NAME)
            - --advertise=$(POD_NAME).muster.$(POD_NAMESPACE).svc.cluster.local:7101
            - --peers=dns:_muster._tcp.muster.$(POD_NAMESPACE).svc.cluster.local
            - --secret=/secrets/muster
            - --health-port=0.0.0.0:7180
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # For commands in the pod, such as muster ps.
            - { name: MUSTER_NODES, value: 'dns:_muster._tcp.muster.$(POD_NAMESPACE).svc.cluster.local' }
            - { name: MUSTER_SECRET_FILE, value: /secrets/muster }
          ports:
            - { name: muster, containerPort: 7101 }
            - { name: health, containerPort: 7180 }
          resources:
            requests: { cpu: '1', memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          # A jobs module may take a while to load, but a node that runs always answers.
          startupProbe: { httpGet: { path: /readyz, port: health }, periodSeconds: 2, failureThreshold: 60 }
          livenessProbe:
            { httpGet: { path: /healthz, port: health }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /readyz, port: health }, periodSeconds: 5 }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: secret, mountPath: /secrets, readOnly: true }
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: secret, secret: { secretName: muster, defaultMode: 0440, items: [{ key: secret, path: muster }] } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: muster }
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: { matchLabels: { app.kubernetes.io/name: muster } }
