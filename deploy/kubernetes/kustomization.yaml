# kvd.yaml is made by: helm template kvd deploy/helm
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - kvd.yaml
# The image in your registry:
# images:
#   - {name: kvd, newName: REGISTRY/kvd}
