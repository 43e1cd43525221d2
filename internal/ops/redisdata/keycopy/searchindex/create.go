package searchindex

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Check returns why KataKV cannot create an index, or nil.
func Check(ix rdb.SearchIndex) error {
	_, err := canonical(ix)
	return err
}

// canonical validates a search index definition, and returns its FT.CREATE arguments in a normal form for comparing
// source and target. It clears the options that Redis omits from FT.INFO, and KataKV's TEXT_RULES, so that they never
// count as a difference.
func canonical(ix rdb.SearchIndex) ([][]byte, error) {
	if ix.Unreadable != "" {
		return nil, errors.New(ix.Unreadable)
	}
	args := [][]byte{[]byte(ix.Name)}
	for _, arg := range ix.Args {
		args = append(args, []byte(arg))
	}
	parsed, err := schema.Parse(args)
	if err != nil {
		return nil, err
	}
	parsed.TextRules = 0
	for i := range parsed.Fields {
		f := &parsed.Fields[i]
		f.Phonetic, f.Vector.EFRuntime, f.Vector.Epsilon = "", 0, 0
	}
	return parsed.Args(), nil
}

// Create creates a search index and its aliases at the target. What the target rejects or does not support is described
// in leftOut, and is no error. An existing index with another definition is dropped only if replace is set. After an
// error, the call may be repeated.
func Create(ctx context.Context, target remote.Executor, ix Index, replace bool) (leftOut []string, err error) {
	problem, err := define(ctx, target, &ix.SearchIndex, replace)
	if err != nil {
		return nil, fmt.Errorf("create %v: %w", ix, err)
	}
	if problem != "" {
		return []string{fmt.Sprintf("%v: %s", ix, problem)}, nil
	}
	if len(ix.Lost) > 0 {
		leftOut = append(leftOut, fmt.Sprintf("%s of %v: not supported", strings.Join(ix.Lost, " and "), ix))
	}
	for _, alias := range ix.Aliases {
		if _, err := target(ctx, "FT.ALIASUPDATE", alias, ix.Name); refused(err) {
			leftOut = append(leftOut, fmt.Sprintf("alias %.60q of %v: %v", alias, ix, err))
		} else if err != nil {
			return nil, fmt.Errorf("create alias %.60q: %w", alias, err)
		}
	}
	return leftOut, nil
}

// define runs FT.CREATE at the target. If that is rejected, it reads the existing index: an equal definition counts as
// success, and another one is dropped and recreated if replace is set. The aliases of a dropped index are added to ix,
// for the caller to restore. problem says why the index cannot be created; err is a failure that may be retried.
func define(ctx context.Context, do remote.Executor, ix *rdb.SearchIndex, replace bool) (problem string, err error) {
	want, invalid := canonical(*ix)
	if invalid != nil { // a substitute that the user has created stays
		return invalid.Error(), nil
	}
	create := []any{"FT.CREATE", ix.Name}
	for _, arg := range ix.Args {
		create = append(create, arg)
	}
	_, failure := do(ctx, create...)
	if !refused(failure) {
		return "", failure
	}
	old, err := describe(ctx, do, ix.Name)
	switch have, _ := canonical(old); {
	case err != nil, slices.EqualFunc(have, want, bytes.Equal):
		return "", err
	// No such index exists, so the target may have rejected TEXT_RULES, which only KataKV has. Retry without it.
	case old.Unreadable != "" && ix.Args[0] == textRules:
		ix.Args = ix.Args[2:]
		return define(ctx, do, ix, replace)
	case old.Unreadable != "", old.Name != ix.Name: // there is no such index, or the name is an alias
		return failure.Error(), nil
	case !replace:
		return "the target has another definition: drop it there with FT.DROPINDEX, and run this command again", nil
	}
	ix.Aliases = slices.Concat(ix.Aliases, old.Aliases)
	if _, err := do(ctx, "FT.DROPINDEX", ix.Name); err != nil && !refused(err) {
		return "", err
	}
	return define(ctx, do, ix, false) // replace at most once
}

// Building reports whether the target is still adding existing keys to a search index. RediSearch and valkey-search use
// different fields of FT.INFO for that. An index that the target does not have is not building.
func Building(ctx context.Context, target remote.Executor, name string) (bool, error) {
	info, err := target(ctx, "FT.INFO", name)
	if refused(err) {
		return false, nil
	}
	state := remote.Field(info, "indexing").Text() + remote.Field(info, "backfill_in_progress").Text()
	return state != "" && state != "0", err
}
