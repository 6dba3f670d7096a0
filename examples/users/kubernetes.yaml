# Three replicas of the users example with peer TLS, which can scale to five. The image is that of
# packaging/Dockerfile. The CA's key stays on your machine, and each pod mounts only its own key:
#
#   flaredb cert ca --dir certs
#   for pod in users-{0..4}; do flaredb cert node --dir certs --name $pod --cluster users; done
#   kubectl create secret generic users --from-file=certs/{ca.pem,node-users-{0..4}.{pem,key}}
#   kubectl apply --filename examples/users/kubernetes.yaml
#
# The pods then wait. Create the cluster once, and never from a Job or hook that could run again:
#
#   kubectl wait --for=jsonpath='{.status.phase}'=Running pod/users-0
#   kubectl exec users-0 -- node /flaredb/src/server/cli/main.js init https://127.0.0.1:7001 \
#     --cacert=/certs/ca.pem --cert=/certs/node.pem --key=/certs/node.key
#
# The HTTP API has no authentication. See docs/operations/deployment.md for scaling.
apiVersion: v1
kind: Service
metadata:
  name: users
  labels: { app: users }
spec:
  clusterIP: None
  # Members must reach each other to bootstrap, before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: users }
  ports:
    - { name: peer, port: 7001 }
---
apiVersion: v1
kind: Service
metadata:
  name: users-http
  labels: { app: users }
spec:
  selector: { app: users }
  ports:
    - { name: http, port: 7011 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: users
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: users }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: users
  labels: { app: users }
spec:
  serviceName: users
  replicas: 3
  # Bootstrap needs all initial members, and readiness needs a quorum.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: users }
  template:
    metadata:
      labels: { app: users }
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
            matchLabels: { app: users }
      containers:
        - name: users
          image: flaredb:0.1.0
          env:
            - name: NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          command: [node, /flaredb/examples/users/main.ts]
          args:
            - --name=$(NAME)
            - --data=/data/users
            # The initial members. Keep this list when you scale.
            - --peers=users-0=users-0.users:7001,users-1=users-1.users:7001,users-2=users-2.users:7001
            - --address=$(NAME).users:7001
            - --listen=0.0.0.0:7001
            - --certs=/certs
            - --http=0.0.0.0:7011
            # Reachable only through `kubectl exec`. The probes use the service's own port.
            - --admin=127.0.0.1:7021
          ports:
            - { name: http, containerPort: 7011 }
            - { name: peer, containerPort: 7001 }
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
          secret: { secretName: users, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
