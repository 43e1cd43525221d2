package daemon

import (
	"log/slog"
	"os"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/privileges"
	"github.com/katakv/katakv/internal/ops/redisfiles"
)

// dropsRoot reports whether the process should become another user. SKIP_DROP_PRIVS is the official image's switch.
func dropsRoot(cfg *config.Config) bool {
	return cfg.InRedisImage && privileges.Possible() && os.Getenv("SKIP_DROP_PRIVS") == ""
}

// drop is [privileges.Drop]. The user also gets Redis's directory and data files, which snapshots replace.
func drop(cfg *config.Config, files ...string) (data string, err error) {
	redis := cfg.Redis
	privileges.HandOver(redis.Dir, redis.DBFilename, redis.AppendFilename, redis.AppendDirname,
		redisfiles.OriginalsName)
	return privileges.Drop(cfg.Data, files...)
}

// DropPrivilegesEarly leaves root before any file or port is opened, if root lacks the capabilities to work in Redis's
// directory. It may change cfg.Data.
func DropPrivilegesEarly(cfg *config.Config) (err error) {
	if dropsRoot(cfg) && privileges.Early(cfg.Redis.Dir) {
		cfg.Data, err = drop(cfg)
	}
	return err
}

// dropPrivileges switches from root to an unprivileged user, if the server runs in the container image that replaces
// Redis's. That user gets the data directory and the files that root has created. It may change cfg.Data to a path that
// the user can reach. If the server has to stay root, it logs a warning.
func dropPrivileges(cfg *Config, logger *slog.Logger) (err error) {
	if dropsRoot(&cfg.Config) {
		cfg.Data, err = drop(&cfg.Config, cfg.Redis.UnixSocket, cfg.Redis.LogFile, cfg.Redis.PIDFile)
	} else if cfg.InRedisImage && os.Geteuid() == 0 {
		logger.Warn("the server stays root, because SKIP_DROP_PRIVS is set or the container lacks the capability " +
			"SETUID or SETGID: run the container with --user")
	}
	return err
}
