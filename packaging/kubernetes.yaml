# A FlareDB cluster of three members with peer and client TLS, which can scale to five. Install it
# with bash. The CA's key stays on your machine, and each pod mounts only its own key:
#
#   flaredb cert ca --dir certs
#   for pod in flaredb-{0..4}; do
#     flaredb cert node --dir certs --name $pod --cluster shop \
#       --hosts $pod.flaredb,flaredb-client,127.0.0.1
#   done
#   kubectl create secret generic flaredb --from-file=certs/{ca.pem,node-flaredb-{0..4}.{pem,key}}
#   kubectl apply --filename packaging/kubernetes.yaml
#
# The pods then wait. Create the cluster once, and never from a Job or hook that could run again:
#
#   kubectl wait --for=jsonpath='{.status.phase}'=Running pod/flaredb-0
#   kubectl exec flaredb-0 -- node /flaredb/src/server/cli/main.js init https://127.0.0.1:2380 \
#     --cacert=/certs/ca.pem --cert=/certs/node.pem --key=/certs/node.key
#
# Any client that can reach the flaredb-client service has full access until authentication is
# enabled. See docs/server/security.md, and docs/server/deployment.md for scaling.
apiVersion: v1
kind: Service
metadata:
  name: flaredb
  labels: { app: flaredb }
spec:
  clusterIP: None
  # Members must reach each other to bootstrap, before any of them is ready.
  publishNotReadyAddresses: true
  selector: { app: flaredb }
  ports:
    - { name: peer, port: 2380 }
    - { name: client, port: 2379 }
---
apiVersion: v1
kind: Service
metadata:
  name: flaredb-client
  labels: { app: flaredb }
spec:
  selector: { app: flaredb }
  ports:
    - { name: client, port: 2379 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flaredb
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: flaredb }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flaredb
  labels: { app: flaredb }
spec:
  serviceName: flaredb
  replicas: 3
  # Bootstrap needs all initial members, and readiness needs a quorum.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: flaredb }
  template:
    metadata:
      labels: { app: flaredb }
    spec:
      automountServiceAccountToken: false
      # Service links would define FLAREDB_* variables, which the server reads as settings.
      enableServiceLinks: false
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
            matchLabels: { app: flaredb }
      containers:
        - name: flaredb
          image: flaredb:0.1.0
          env:
            - name: NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          args:
            - start
            - --name=$(NAME)
            - --data-dir=/data/flaredb
            - --auto-join
            # The initial members. Keep this list when you scale.
            - --initial-cluster=flaredb-0=https://flaredb-0.flaredb:2380,flaredb-1=https://flaredb-1.flaredb:2380,flaredb-2=https://flaredb-2.flaredb:2380
            - --initial-advertise-peer-urls=https://$(NAME).flaredb:2380
            - --tls-trust=flaredb
            - --listen-peer-urls=https://0.0.0.0:2380
            - --peer-trusted-ca-file=/certs/ca.pem
            - --peer-cert-file=/certs/node.pem
            - --peer-key-file=/certs/node.key
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(NAME).flaredb:2379
            - --cert-file=/certs/node.pem
            - --key-file=/certs/node.key
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # The port opens once the node has verified its data or, without data, found its cluster.
          startupProbe:
            httpGet: { path: /livez, port: client, scheme: HTTPS }
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: { path: /livez, port: client, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          # Loss of quorum must fail only readiness, because a restart would not help.
          readinessProbe:
            httpGet: { path: /readyz, port: client, scheme: HTTPS }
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
          secret: { secretName: flaredb, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
