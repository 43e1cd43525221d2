package searchindex

import (
	"context"
	"fmt"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

const (
	dialectParameter = "search-default-dialect"
	// valkeyDialect is the only dialect of valkey-search.
	valkeyDialect = "2"
)

// CopyDialect gives the target the source's default dialect, unless that is 1 or unknown. It returns what it had to
// leave out.
func CopyDialect(ctx context.Context, source remote.Server, target remote.Executor) (leftOut []string, err error) {
	dialect, err := readDialect(ctx, source)
	if err != nil || dialect == "" || dialect == "1" {
		return nil, err
	}
	if _, err = target(ctx, "FT.CONFIG", "SET", "DEFAULT_DIALECT", dialect); refused(err) {
		return []string{fmt.Sprintf("the default search dialect %s: %v", dialect, err)}, nil
	}
	return nil, err
}

// readDialect returns the default search query dialect of a server, or "" if it does not report one. valkey-search has
// only one dialect. Other servers have it in CONFIG GET or, failing that, in FT.CONFIG GET.
func readDialect(ctx context.Context, server remote.Server) (string, error) {
	conn, info, err := server.DialWithInfo(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if info["valkey_version"] != "" && !info.IsKataKV() {
		return valkeyDialect, nil
	}
	reply, err := conn.Do(ctx, "CONFIG", "GET", dialectParameter)
	if err == nil && len(reply.Elems) == 2 {
		return reply.Elems[1].Text(), nil
	}
	if err == nil || refused(err) { // Redis Stack has only this command
		reply, err = conn.Do(ctx, "FT.CONFIG", "GET", "DEFAULT_DIALECT")
	}
	switch {
	case refused(err):
		return "", nil
	case err == nil && len(reply.Elems) == 1 && len(reply.Elems[0].Elems) == 2:
		return reply.Elems[0].Elems[1].Text(), nil
	}
	return "", err
}
