package queries

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Lookup returns the index with a name or alias, or nil. It costs one strong read.
func (s *Service) Lookup(ctx context.Context, database uint8, name string) (*schema.Index, *katakv.Error) {
	c, err := s.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	return c.Lookup(database, name), nil
}

// List returns the indexes of a database, sorted by name.
func (s *Service) List(ctx context.Context, database uint8) ([]*schema.Index, *katakv.Error) {
	c, err := s.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(c.Indexes(), func(ix *schema.Index) bool { return uint8(ix.Database) != database }), nil
}

// Aliases returns the aliases of an index, sorted.
func (s *Service) Aliases(ctx context.Context, ix *schema.Index) ([]string, *katakv.Error) {
	c, err := s.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	return c.Aliases(ix), nil
}

// Create defines a search index in the database that it names. It looks the name up first, so that
// [definitions.ErrExists] costs only one strong read.
func (s *Service) Create(ctx context.Context, ix *schema.Index) *katakv.Error {
	switch existing, err := s.Lookup(ctx, uint8(ix.Database), ix.Name); {
	case err != nil:
		return err
	case existing != nil:
		return definitions.ErrExists
	}
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.Create(ix) })
}

// Alter replaces a definition from Lookup. Like Drop and SetAlias, it returns [definitions.ErrChanged] if that is
// outdated.
func (s *Service) Alter(ctx context.Context, old, next *schema.Index) *katakv.Error {
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.Replace(old, next) })
}

// Import defines the indexes of a backup with their aliases, and replaces those of the same names.
func (s *Service) Import(ctx context.Context, all []definitions.Exported) *katakv.Error {
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.Import(all) })
}

// Drop removes an index and its aliases. The documents stay.
func (s *Service) Drop(ctx context.Context, ix *schema.Index) *katakv.Error {
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.Drop(ix) })
}

// SetAlias adds an alias. With replace, it may take the alias from another index.
func (s *Service) SetAlias(ctx context.Context, ix *schema.Index, alias string, replace bool) *katakv.Error {
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.SetAlias(ix, alias, replace) })
}

// DeleteAlias removes an alias.
func (s *Service) DeleteAlias(ctx context.Context, database uint8, alias string) *katakv.Error {
	return s.update(ctx, func(e *definitions.Edit) *katakv.Error { return e.DeleteAlias(database, alias) })
}

func (s *Service) asker(ctx context.Context) definitions.Ask {
	return func(op command.Operation) command.Reply {
		calls := []router.Call{{Operation: op}}
		s.cfg.Execute(ctx, router.Batch{Calls: calls, RetryWrites: true})
		return calls[0].Reply
	}
}

// Catalog returns the search index definitions of all databases, with every change that was acknowledged before the
// call. It checks the cached copy with one strong read, and reloads it only if it is outdated or has never been loaded.
func (s *Service) Catalog(ctx context.Context) (*definitions.Catalog, *katakv.Error) {
	if s.cfg.Topology().Map == nil {
		return nil, router.ErrNoCluster
	}
	c := s.catalog.Load()
	if current, err := c.IsCurrent(s.asker(ctx)); err != nil || current && s.loaded.Load() {
		return c, err
	}
	return s.load(ctx)
}

// load refreshes this node's cached search index definitions from the shard that stores them. The lock keeps a slow
// refresh from overwriting the result of a later one. Callers that have waited for it share one refresh.
func (s *Service) load(ctx context.Context) (*definitions.Catalog, *katakv.Error) {
	begunBefore := s.loadsBegun.Load()
	s.loading.Lock()
	defer s.loading.Unlock()
	if s.lastLoad > begunBefore { // it has begun after this call, and so has seen all earlier changes
		return s.catalog.Load(), nil
	}
	number := s.loadsBegun.Add(1)
	c, err := s.catalog.Load().Refresh(s.asker(ctx))
	if err == nil {
		s.lastLoad = number
		s.catalog.Store(c)
		s.loaded.Store(true)
	}
	return c, err
}

// define passes the cached search index definitions to the indexer if they have changed. Its cost grows with their
// number, so it is called by a search or by Maintain, not after each change.
func (s *Service) define() {
	s.defining.Lock()
	defer s.defining.Unlock()
	// The catalog is empty before the first load, and would make the indexer drop the indexes on disk.
	if !s.loaded.Load() {
		return
	}
	if c := s.catalog.Load(); c != s.defined.Load() {
		s.cfg.Indexer().Define(c.All())
		s.defined.Store(c)
	}
}

// update applies a change to the cluster's search index definitions by compare-and-swap, and then refreshes the cached
// copy. This node's changes run one at a time, because they would make each other's compare-and-swap fail.
func (s *Service) update(ctx context.Context, change func(*definitions.Edit) *katakv.Error) *katakv.Error {
	// This read runs before the lock is taken. While the shard is down, callers then time out together instead of one
	// after the other.
	if _, err := s.Catalog(ctx); err != nil {
		return err
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	if err := s.catalog.Load().Update(s.asker(ctx), s.cfg.Random, change); err != nil {
		return err
	}
	_, _ = s.load(ctx) // starts the build sooner; the next command would too
	return nil
}
