# Empty: kvd, with the chart's version as its tag.
image: ""
# Before it is lowered: kvctl store drain, and store remove.
replicas: 3
# With ca.crt, tls.crt and tls.key, valid for *.RELEASE.NAMESPACE.svc.
tlsSecret: kvd-tls
storage: 20Gi
# Empty: the default one.
storageClass: ""
cpu: 2
memory: 4Gi
# How long a pod may wait until its store can stop safely. Then it stops regardless.
stopTimeoutSeconds: 2592000
# Further flags of kvd.
flags: []
# Additions to the pods, in the syntax of Kubernetes: for example, the credentials and keys of backups.
env: []
envFrom: []
volumes: []
volumeMounts: []
# An existing service account, such as one with an IAM role. Empty: the default one.
serviceAccountName: ""
