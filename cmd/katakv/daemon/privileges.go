package daemon

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/cmd/katakv/privileges"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// dropsRoot reports whether the process should become another user. SKIP_DROP_PRIVS is the official image's switch.
func dropsRoot(cfg *config.Config) bool {
	return cfg.InRedisImage && privileges.Possible() && os.Getenv("SKIP_DROP_PRIVS") == ""
}

// drop is [privileges.Drop]. The user also gets Redis's directory and data files, which snapshots replace, and the
// files that root may have created.
func drop(cfg *config.Config) (data string, err error) {
	redis := cfg.Redis
	if redis == nil {
		return privileges.Drop(privileges.ID, cfg.Data)
	}
	// The data directory comes first, so that the group stays the same at later starts.
	group := privileges.Group(cfg.Data, filepath.Join(redis.Dir, redis.DBFilename),
		filepath.Join(redis.Dir, redis.AppendDirname), filepath.Join(redis.Dir, redis.AppendFilename), redis.Dir)
	privileges.HandOver(group, redis.Dir, redis.DBFilename, redis.AppendFilename, redis.AppendDirname,
		redisfiles.OriginalsName)
	return privileges.Drop(group, cfg.Data, redis.UnixSocket, redis.LogFile, redis.PIDFile)
}

// DropPrivilegesEarly leaves root before any file or port is opened, if root lacks the capabilities to work in Redis's
// directory, or to open the log or replace the socket of an earlier start. It may change cfg.Data.
func DropPrivilegesEarly(cfg *config.Config) (err error) {
	paths := []string{cfg.Redis.Dir, cfg.Redis.UnixSocket}
	if log := cfg.Redis.LogFile; log != "" {
		paths = append(paths, log, filepath.Dir(log))
	}
	if dropsRoot(cfg) && slices.ContainsFunc(paths, privileges.Early) {
		cfg.Data, err = drop(cfg)
	}
	return err
}

// dropPrivileges switches from root to an unprivileged user, if the server runs in the container image that replaces
// Redis's. That user gets the data directory and the files that root has created. It may change cfg.Data to a path that
// the user can reach. If the server has to stay root, it logs a warning.
func dropPrivileges(cfg *Config, logger *slog.Logger) (err error) {
	readLater := []string{cfg.ResetPasswordFile, cfg.FollowPasswordFile, cfg.FollowCA, cfg.ArchiveKeyFile, cfg.TLS.Key}
	switch unreadable := slices.IndexFunc(readLater, privileges.Unreadable); {
	case dropsRoot(&cfg.Config) && cfg.Redis == nil && unreadable >= 0: // earlier releases ran serve as root
		logger.Warn(fmt.Sprintf("the server stays root to read %s: run 'chown %d %[1]s'",
			readLater[unreadable], privileges.ID))
	case dropsRoot(&cfg.Config):
		cfg.Data, err = drop(&cfg.Config)
	case cfg.InRedisImage && os.Geteuid() == 0:
		logger.Warn("the server stays root, because SKIP_DROP_PRIVS is set or the container lacks the capability " +
			"SETUID or SETGID: run the container with --user")
	}
	return err
}
