# Three replicas of the job queue with peer TLS, which can scale to five. Build the image from the
# Dockerfile here. The CA's key stays on your machine, and each pod mounts only its own key:
#
#   flaredb cert ca --dir certs
#   for pod in jobs-{0..4}; do flaredb cert node --dir certs --name $pod --cluster jobs; done
#   kubectl create secret generic jobs --from-file=certs/{ca.pem,node-jobs-{0..4}.{pem,key}}
#   kubectl apply --filename examples/jobs/kubernetes.yaml
#
# The pods then wait. Create the cluster once, and never from a Job or hook that could run again:
#
#   kubectl wait --for=jsonpath='{.status.phase}'=Running pod/jobs-0
#   kubectl exec jobs-0 -- node /app/node_modules/flaredb/src/server/cli/main.js init https://127.0.0.1:7000 \
#     --cacert=/certs/ca.pem --cert=/certs/node.pem --key=/certs/node.key
#
# The HTTP API has no authentication. See docs/server/deployment.md for scaling.
apiVersion: v1
kind: Service
metadata:
  name: jobs
  labels: { app: jobs }
spec:
  clusterIP: None
  # Members must reach each other to bootstrap, before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: jobs }
  ports:
    - { name: peer, port: 7000 }
---
apiVersion: v1
kind: Service
metadata:
  name: jobs-http
  labels: { app: jobs }
spec:
  selector: { app: jobs }
  ports:
    - { name: http, port: 8000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: jobs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: jobs }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: jobs
  labels: { app: jobs }
spec:
  serviceName: jobs
  replicas: 3
  # Bootstrap needs all initial members, and readiness needs a quorum.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: jobs }
  template:
    metadata:
      labels: { app: jobs }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: jobs }
      containers:
        - name: jobs
          image: jobs:1
          env:
            - name: NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          command: [node, /app/jobs/main.ts]
          args:
            - --name=$(NAME)
            - --data=/data/jobs
            # The initial members. Keep this list when you scale.
            - --peers=jobs-0=jobs-0.jobs:7000,jobs-1=jobs-1.jobs:7000,jobs-2=jobs-2.jobs:7000
            - --address=$(NAME).jobs:7000
            - --listen=0.0.0.0:7000
            - --certs=/certs
            - --http=0.0.0.0:8000
            # Add --webhook=URL to deliver jobs. Without it, they are logged.
            # Reachable only through `kubectl exec`. The probes use the service's own port.
            - --admin=127.0.0.1:9000
          ports:
            - { name: http, containerPort: 8000 }
            - { name: peer, containerPort: 7000 }
          # The port opens once the node has verified its data or, without data, found its cluster.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          # Loss of quorum must fail only readiness, because a restart would not help.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: certs, mountPath: /certs/ca.pem, subPath: ca.pem }
            - { name: certs, mountPath: /certs/node.pem, subPathExpr: node-$(NAME).pem }
            - { name: certs, mountPath: /certs/node.key, subPathExpr: node-$(NAME).key }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: certs
          secret: { secretName: jobs, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
