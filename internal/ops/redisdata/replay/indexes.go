package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
	"github.com/katakv/katakv/internal/store/rdb"
)

// IndexError lists the search indexes, or parts of them, that cannot be recreated, each with the reason.
type IndexError []string

// Error implements error.
func (e IndexError) Error() string { return "cannot recreate " + strings.Join(e, "; ") }

// indexProblem is kept until the end, because a later command may drop the index.
type indexProblem struct {
	database    int64
	index, text string
}

// createIndexes creates the search indexes that an RDB file defines. Definitions that the node does not support are
// recorded as problems. In an AOF they are reported only at the end, because a later command may drop the index.
func (r *replay) createIndexes(ctx context.Context, record *rdb.Record) error {
	database, err := r.findDatabase(int64(record.Database))
	if err != nil {
		return err
	}
	for _, ix := range record.Indexes {
		index := searchindex.Index{SearchIndex: ix, Database: int(database)}
		problems, err := searchindex.Create(ctx, r.out.executor(database), index, false)
		if err != nil {
			return err
		}
		for _, text := range problems {
			r.indexProblems = append(r.indexProblems, indexProblem{database, ix.Name, text})
		}
	}
	if r.aof || r.SkipIndexes {
		return nil
	}
	return r.checkIndexes() // no command can drop an index, so fail before the keys are loaded
}

// publicForms maps the internal commands that RediSearch writes to an AOF to public ones. The internal commands are
// idempotent: they do not fail if the index or field exists already, or is gone.
var publicForms = map[string]string{
	"ft._createifnx": "ft.create", "ft._alterifnx": "ft.alter", "ft._dropindexifx": "ft.dropindex",
	"ft._dropifx": "ft.drop", "ft._aliasaddifnx": "ft.aliasupdate", "ft._aliasdelifx": "ft.aliasdel",
}

// changeIndex replays an FT.* command of an AOF, translating RediSearch's internal commands to public ones. Only a
// failure of the node or the connection is returned. A rejected command is recorded as a problem of its index and
// reported after the load, unless a later command drops that index.
func (r *replay) changeIndex(ctx context.Context, database int64, args [][]byte) error {
	name := string(args[0])
	if public, internal := publicForms[name]; internal {
		name = public
	}
	if name == "ft.config" || len(args) < 2 {
		return nil
	}
	index, drops := string(args[1]), name == "ft.drop" || name == "ft.dropindex"
	if name == "ft.aliasadd" || name == "ft.aliasupdate" {
		index = string(args[len(args)-1])
	}
	if drops && isAny(args[len(args)-1], "_forcekeepdocs") { // the deletions are logged separately
		name, args = "ft.dropindex", args[:2]
	}
	words := []any{name}
	for _, arg := range args[1:] {
		words = append(words, arg)
	}
	_, err := r.out.executor(database)(ctx, words...)
	switch {
	case err != nil && (!remote.IsReply(err) || remote.HasPrefix(err, nodeErrors...)):
		return err
	case drops:
		r.indexProblems = slices.DeleteFunc(r.indexProblems,
			func(p indexProblem) bool { return p.database == database && p.index == index })
	// It is no problem if an alias cannot be deleted, or if an internal command finds that its index or field exists.
	case err != nil && name != "ft.aliasdel" && !isRepetition(err, name != string(args[0])):
		text := fmt.Sprintf("search index %.60q in database %d: %s: %v", index, database, strings.ToUpper(name), err)
		if p := (indexProblem{database, index, text}); !slices.Contains(r.indexProblems, p) {
			r.indexProblems = append(r.indexProblems, p)
		}
	}
	return nil
}

// isRepetition reports whether an internal command has failed only because its index or field exists.
func isRepetition(err error, internal bool) bool {
	text := strings.ToLower(err.Error())
	return internal && (strings.Contains(text, "already exists") || strings.Contains(text, "duplicate field"))
}

func (r *replay) forgetIndexProblems(database int64, all bool) {
	r.indexProblems = slices.DeleteFunc(r.indexProblems,
		func(p indexProblem) bool { return all || p.database == database })
}

// checkIndexes returns an [IndexError] if some search indexes could not be recreated. With SkipIndexes it reports them
// as warnings instead.
func (r *replay) checkIndexes() error {
	var problems IndexError
	for _, p := range r.indexProblems {
		if problems = append(problems, p.text); r.SkipIndexes {
			r.OnWarning("LEFT OUT: " + p.text)
		}
	}
	if problems == nil || r.SkipIndexes {
		return nil
	}
	return problems
}

// Indexes returns the search indexes in all databases of a node into which Redis's files were loaded.
func Indexes(ctx context.Context, dial Dial) (all []searchindex.Index, err error) {
	out := newSender(ctx, dial, nil, nil)
	defer out.close()
	for database := range slot.Single {
		indexes, err := searchindex.List(ctx, out.executor(int64(database)))
		if err != nil {
			return nil, err
		}
		for _, ix := range indexes {
			all = append(all, searchindex.Index{SearchIndex: ix, Database: database})
		}
	}
	return all, nil
}
