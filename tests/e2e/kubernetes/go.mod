module ringwood/tests/e2e/kubernetes

go 1.27.0
