package keycopy

import (
	"context"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// These come from packages that import this one, so wiring_test.go sets them.
var (
	RedisTarget func(context.Context, remote.Server) (Target, error)
	SurveyOf    func(ctx context.Context, addr string) (databases []remote.Database, sampled int64, err error)
)
