//go:build tools

package compat

// These imports keep the dependencies of testdata/goredis in go.mod, because go mod tidy ignores testdata.
import (
	_ "github.com/bsm/ginkgo/v2"
	_ "github.com/bsm/gomega"
	_ "github.com/redis/go-redis/v9/helper"
)
