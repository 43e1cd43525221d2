package monitoring

import (
	"cmp"
	"context"

	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
)

// snapshotInfo returns the fields of the section Persistence for a node that writes snapshots into Redis's files.
func snapshotInfo(savers *bgsave.Cluster) []InfoField {
	s, saver := savers.Status(context.Background()), savers.Local // each query has a short timeout
	flag := func(name string, set bool) InfoField {
		if set {
			return InfoField{name, "1"}
		}
		return InfoField{name, "0"}
	}
	status := func(name string, err error) InfoField {
		if err != nil {
			return InfoField{name, "err"}
		}
		return InfoField{name, "ok"}
	}
	fields := []InfoField{
		field("rdb_changes_since_last_save", saver.Changes()),
		flag("rdb_bgsave_in_progress", s.Saving),
		field("rdb_last_save_time", s.Saved.Unix()),
		status("rdb_last_bgsave_status", s.Err),
		field("rdb_last_bgsave_time_sec", s.LastSeconds),
		field("rdb_current_bgsave_time_sec", s.RunningSeconds),
		field("rdb_saves", s.Saves),
		flag("rdb_saves_postponed", s.Postponed),
		flag("aof_enabled", saver.Schedule().AppendOnly),
		flag("aof_rewrite_in_progress", s.Rewriting),
		{"aof_rewrite_scheduled", "0"}, // a rewrite that waits counts as in progress
		field("aof_last_rewrite_time_sec", s.LastRewriteSeconds),
		status("aof_last_bgrewrite_status", s.RewriteErr),
		field("aof_rewrites", s.Rewrites),
		status("aof_last_write_status", s.RewriteErr),
	}
	failure := cmp.Or(s.Err, s.RewriteErr)
	if failure != nil {
		fields = append(fields, InfoField{"rdb_last_bgsave_error", infoMessage(failure.Error())})
	}
	return fields
}
