package keycopy_test

import (
	"context"

	"github.com/katakv/katakv/internal/ops/redisdata/exporter"
	"github.com/katakv/katakv/internal/ops/redisdata/importer"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

func init() {
	keycopy.RedisTarget = exporter.ToRedis
	keycopy.SurveyOf = func(ctx context.Context, addr string) ([]remote.Database, int64, error) {
		survey, err := importer.Look(ctx, remote.Server{Addr: addr, Database: remote.AllDatabases}, 1<<20)
		if err != nil {
			return nil, 0, err
		}
		return survey.Databases, survey.Sampled, nil
	}
}
