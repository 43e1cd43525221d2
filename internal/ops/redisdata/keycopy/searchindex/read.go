package searchindex

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Index is a definition and its database.
type Index struct {
	rdb.SearchIndex
	Database int
}

// String names the index in a message.
func (ix Index) String() string {
	if ix.Name == "" {
		return "search indexes"
	}
	return fmt.Sprintf("search index %.60q in database %d", ix.Name, ix.Database)
}

// Read returns the search index definitions in the selected databases of a source server. A server without search has
// none. If FT._LIST is rejected for another reason, such as permissions, the result ends with a nameless, unreadable
// index that carries the reason for the user.
func Read(ctx context.Context, server remote.Server) (all []Index, err error) {
	conn, info, err := server.DialWithInfo(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	for _, database := range server.Databases() {
		if database > 0 && !info.IsKataKV() && info["valkey_version"] == "" {
			break // RediSearch indexes database 0, but lists its indexes in all
		}
		var names client.Value
		if err = conn.Select(ctx, database); err == nil {
			names, err = conn.Do(ctx, "FT._LIST")
		}
		switch {
		case remote.HasPrefix(err, "ERR"): // there is no search, or no more databases
			return all, nil
		case refused(err):
			return append(all, Index{rdb.SearchIndex{Unreadable: "FT._LIST failed: " + err.Error()}, database}), nil
		case err != nil:
			return nil, fmt.Errorf("list the search indexes: %w", err)
		}
		for _, name := range slices.Sorted(slices.Values(texts(names))) {
			ix, err := describe(ctx, conn.Do, name)
			if err != nil {
				return nil, err
			}
			all = append(all, Index{ix, database})
		}
	}
	return all, nil
}

// List returns the indexes of one database of KataKV.
func List(ctx context.Context, do remote.Executor) (all []rdb.SearchIndex, err error) {
	names, err := do(ctx, "FT._LIST")
	if err != nil {
		return nil, fmt.Errorf("list the search indexes: %w", err)
	}
	for _, name := range texts(names) {
		ix, err := describe(ctx, do, name)
		if err != nil {
			return nil, err
		}
		all = append(all, ix)
	}
	return all, nil
}

// describe reads the definition and aliases of one search index, and records synonyms as lost. Not all servers have
// FT.ALIASLIST and FT.SYNDUMP, so a rejection of those is ignored. A rejected FT.INFO gives an index that is marked
// Unreadable, not an error.
func describe(ctx context.Context, do remote.Executor, name string) (rdb.SearchIndex, error) {
	var replies [3]client.Value
	for i, command := range []string{"FT.INFO", "FT.ALIASLIST", "FT.SYNDUMP"} {
		var err error
		switch replies[i], err = do(ctx, command, name); {
		case err != nil && !refused(err):
			return rdb.SearchIndex{}, fmt.Errorf("read search index %.60q: %w", name, err)
		case err != nil && i == 0:
			return rdb.SearchIndex{Name: name, Unreadable: "FT.INFO failed: " + err.Error()}, nil
		}
	}
	ix := parseInfo(replies[0])
	ix.Aliases = texts(replies[1])
	if len(replies[2].Elems) > 0 {
		ix.Lost = append(ix.Lost, "synonyms")
	}
	return ix, nil
}

// refused reports whether a retry would fail alike. The errors of search commands have no common prefix.
func refused(err error) bool {
	return remote.IsReply(err) &&
		!remote.HasPrefix(err, "TRYAGAIN", "CLUSTERDOWN", "MASTERDOWN", "LOADING", "BUSY", "UNKNOWN")
}

func texts(list client.Value) (all []string) {
	for _, v := range list.Elems {
		all = append(all, v.Text())
	}
	return all
}
