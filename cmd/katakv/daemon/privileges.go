package daemon

import "log/slog"

func dropPrivileges(*Config, *slog.Logger) error { return nil }
