# ../kubernetes.yaml with certificates from cert-manager, in place of `flaredb cert`. Its CSI driver
# issues and renews one per pod, for any number of replicas. Install cert-manager and
# cert-manager-csi-driver, then:
#
#   kubectl kustomize --load-restrictor LoadRestrictionsNone packaging/cert-manager |
#     kubectl apply --filename -
#
# Then run `flaredb init` once, as in ../kubernetes.yaml.
#
# The secret flaredb-ca holds the CA's key, which gives full access to the cluster: let no pod or
# client read it. Once it is issued, publish the certificate alone, and give clients this ConfigMap:
#
#   kubectl get secret flaredb-ca --output 'go-template={{index .data "tls.crt" | base64decode}}' |
#     kubectl create configmap flaredb-ca-certificate --from-file ca.pem=/dev/stdin
resources: [../kubernetes.yaml, issuer.yaml]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: flaredb }
      spec:
        template:
          spec:
            containers:
              - name: flaredb
                volumeMounts:
                  - { mountPath: /certs/ca.pem, $patch: delete }
                  - { mountPath: /certs/node.pem, $patch: delete }
                  - { mountPath: /certs/node.key, $patch: delete }
                  - { mountPath: /certs, name: issued, readOnly: true }
            volumes:
              - { name: certs, $patch: delete }
              - name: issued
                csi:
                  driver: csi.cert-manager.io
                  readOnly: true
                  volumeAttributes:
                    csi.cert-manager.io/issuer-name: flaredb-ca
                    csi.cert-manager.io/dns-names: node-${POD_NAME}.shop.flaredb,${POD_NAME}.flaredb,flaredb-client
                    csi.cert-manager.io/ip-sans: 127.0.0.1
                    csi.cert-manager.io/key-usages: digital signature,key encipherment,server auth,client auth
                    csi.cert-manager.io/fs-group: "65532"
                    csi.cert-manager.io/ca-file: ca.pem
                    csi.cert-manager.io/certificate-file: node.pem
                    csi.cert-manager.io/privatekey-file: node.key
