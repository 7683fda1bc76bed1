module ringwood/tests/e2e/containers

go 1.27.0

require ringwood/tests/e2e/kubernetes v0.0.0

replace ringwood/tests/e2e/kubernetes => ../kubernetes
