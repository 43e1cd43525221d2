package ft

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/syntax"
)

// create answers FT.CREATE. It validates the index definition and adds it to the replicated catalog. The user needs
// read access to all key prefixes of the index, because searches will return the values of those keys.
func (x execution) create() (command.Reply, error) {
	if x.node.Topology().Map == nil {
		return command.Reply{}, router.ErrNoCluster
	}
	ix, err := schema.ParseNew(x.Args[1:])
	if err == nil {
		// The FILTER expression is compiled only to reject an invalid one before the definition is stored.
		_, err = aggregate.NewFilter(ix)
	}
	if err != nil {
		return command.Reply{}, err
	}
	if err := x.authorize(ix, command.NeedsRead); err != nil {
		return command.Reply{}, err
	}
	ix.Database = int(x.Database)
	return okUnless(x.indexes.Create(x.ctx, ix))
}

func okUnless(err *katakv.Error) (command.Reply, error) {
	if err != nil {
		return command.Reply{}, err
	}
	return command.OKReply(), nil
}

// alter is FT.ALTER.
func (x execution) alter(ix *schema.Index) (command.Reply, error) {
	next, err := ix.Alter(x.Args[2:])
	if err != nil {
		return command.Reply{}, err
	}
	return okUnless(x.indexes.Alter(x.ctx, ix, next))
}

// drop answers FT.DROPINDEX index [DD] and the older FT.DROP index [KEEPDOCS]. Their defaults are opposite:
// FT.DROPINDEX deletes the indexed keys only with DD, and FT.DROP deletes them unless KEEPDOCS is given. The index is
// dropped last, because it is needed to find the keys: a command that fails halfway can then be retried.
func (x execution) drop(ix *schema.Index) (command.Reply, error) {
	legacy := x.Spec.Name == "ft.drop"
	deletes := legacy
	for _, option := range x.Args[2:] {
		switch {
		case len(option) == 0: // what redis-py sends for the default
		case legacy && syntax.EqualFold(option, "keepdocs"), !legacy && syntax.EqualFold(option, "dd"):
			deletes = !legacy
		default:
			return command.Reply{}, syntax.Invalidf("Unknown argument `%s`", syntax.Printable(option))
		}
	}
	if deletes {
		if err := x.deleteDocuments(ix); err != nil {
			return command.Reply{}, err
		}
	}
	return okUnless(x.indexes.Drop(x.ctx, ix))
}

const (
	// listedAtOnce is how many keys one search of deleteDocuments returns. Each search visits all documents.
	listedAtOnce = 50_000
	// deletedAtOnce is the size of a batch. With the default number of shards, each shard's fragment is small enough
	// for the router to retry it if the leader fails.
	deletedAtOnce = 384
)

var errRefilled = katakv.Errorf(katakv.CodeUnknown,
	"documents are added faster than they are deleted, and the index remains: stop the writers, and retry")

// deleteDocuments deletes all keys that an index covers, before the index is dropped. It repeatedly searches the index
// for up to listedAtOnce keys, and deletes them with ordinary UNLINK commands. The deletion is not atomic.
func (x execution) deleteDocuments(ix *schema.Index) error {
	if err := x.authorize(ix, command.NeedsWrite); err != nil {
		return err
	}
	listing := bytes.Fields(fmt.Appendf(nil, "ft.search index * nocontent limit 0 %d", listedAtOnce))
	for before := int64(math.MaxInt64); ; {
		r, err := x.run(listing, ix, 0)
		if err != nil {
			return err
		}
		found := r.Reply(resp.Protocol2).Array
		total := found[0].Int
		// If a round has not reduced the total, clients add documents at least as fast, and the loop might never end.
		if total >= before {
			return errRefilled
		}
		for keys := range slices.Chunk(found[1:], deletedAtOnce) {
			if err := x.unlink(keys); err != nil {
				return err
			}
		}
		if before = total; total <= listedAtOnce {
			return nil
		}
	}
}

// unlink deletes the keys from a search result for deleteDocuments, as one batch with an UNLINK for each key, and
// returns the first error.
func (x execution) unlink(keys []command.Reply) error {
	spec, calls := command.Named("unlink"), make([]router.Call, len(keys))
	for i, key := range keys {
		calls[i].Operation = command.Operation{Spec: spec, DB: x.Database, Args: [][]byte{[]byte(spec.Name), key.Bulk}}
	}
	x.Forward(calls)
	for i := range calls {
		if err := calls[i].Reply.Err; err != nil {
			return katakv.Errorf(err.Code,
				"the index remains, but some documents may be deleted. UNLINK: %s", err.Message)
		}
	}
	return nil
}

// setAlias answers FT.ALIASADD and FT.ALIASUPDATE by pointing the alias at ix. If the alias currently names another
// index, the command would take it from that index, so the user needs read access to both.
func (x execution) setAlias(ix *schema.Index) (command.Reply, error) {
	alias := string(x.Args[1])
	former, err := x.indexes.Lookup(x.ctx, x.Database, alias)
	if former != nil {
		err = x.authorize(former, command.NeedsRead)
	}
	if err == nil {
		err = x.indexes.SetAlias(x.ctx, ix, alias, x.Spec.Name == "ft.aliasupdate")
	}
	return okUnless(err)
}

// deleteAlias is FT.ALIASDEL.
func (x execution) deleteAlias(*schema.Index) (command.Reply, error) {
	return okUnless(x.indexes.DeleteAlias(x.ctx, x.Database, string(x.Args[1])))
}

// listAliases is FT.ALIASLIST.
func (x execution) listAliases(ix *schema.Index) (command.Reply, error) {
	return namesUnless(x.indexes.Aliases(x.ctx, ix))
}

// listAllAliases answers FT._ALIASLIST with each alias of the database and the name of its index. It omits indexes
// whose keys the user may not read.
func (x execution) listAllAliases() (command.Reply, error) {
	catalog, err := x.indexes.Catalog(x.ctx)
	if err != nil {
		return command.Reply{}, err
	}
	reply := command.Reply{Kind: command.ReplyMap}
	for _, alias := range catalog.AliasesIn(x.Database) {
		if ix := catalog.Lookup(x.Database, alias); ix != nil && x.mayRead(ix) {
			reply.Array = append(reply.Array, command.BulkReply([]byte(alias)), command.BulkReply([]byte(ix.Name)))
		}
	}
	return reply, nil
}

func (x execution) mayRead(ix *schema.Index) bool {
	return x.User.CheckPrefixes(x.Spec, x.Args, ix.Prefixes, command.NeedsRead).Reason == access.Allowed
}

// list answers FT._LIST with the names of the database's indexes. It omits those whose keys the user may not read.
func (x execution) list() (command.Reply, error) {
	all, err := x.indexes.List(x.ctx, x.Database)
	var names []string
	for _, ix := range all {
		if x.mayRead(ix) {
			names = append(names, ix.Name)
		}
	}
	return namesUnless(names, err)
}

// namesUnless returns the names as a set reply, or err if there is one. It checks err itself, because a nil
// *katakv.Error would become a non-nil error.
func namesUnless(names []string, err *katakv.Error) (command.Reply, error) {
	if err != nil {
		return command.Reply{}, err
	}
	reply := command.Reply{Kind: command.ReplySet}
	for _, name := range names {
		reply.Array = append(reply.Array, command.BulkReply([]byte(name)))
	}
	return reply, nil
}
