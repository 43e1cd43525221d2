package daemon

import (
	"context"
	"log/slog"
)

type adoption struct{}

func inspectRedisData(*Config, *slog.Logger) (*adoption, error) { return nil, nil }

func (*adoption) run(context.Context, *Config, *slog.Logger) error { return nil }
