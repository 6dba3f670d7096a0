# A CA for this cluster alone: whoever can request a certificate from it can join.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: flaredb-self-signed }
spec: { selfSigned: {} }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: flaredb-ca }
spec:
  isCA: true
  commonName: flaredb CA
  duration: 87600h
  # A new key at renewal would split the members between two CAs.
  privateKey: { rotationPolicy: Never }
  secretName: flaredb-ca
  issuerRef: { name: flaredb-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: flaredb-ca }
spec:
  ca: { secretName: flaredb-ca }
