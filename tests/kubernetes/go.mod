module ringwood/tests/kubernetes

go 1.26.0
