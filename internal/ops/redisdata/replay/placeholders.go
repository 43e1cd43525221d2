package replay

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/aof"
)

// placeholders stand for the keys of foreign types during a load. Each is a set whose member names the type. So the
// node deletes, renames, copies and overwrites them as Redis did, and their number takes no memory here. Those that are
// left at the end are counted and removed.
type placeholders struct {
	// prefix precedes the type's name in a member. It is random, so that no set of the user has such a member.
	prefix string
	// types has an entry for each type that has occurred.
	types []*typeCount
}

// member returns the member of the placeholders of a type.
func (p *placeholders) member(typeName string) string {
	if p.prefix == "" {
		p.prefix = rand.Text()
	}
	if !slices.ContainsFunc(p.types, func(c *typeCount) bool { return c.name == typeName }) {
		p.types = append(p.types, &typeCount{name: typeName})
	}
	return p.prefix + typeName
}

// sendPlaceholder creates the placeholder of a key, unless it exists. expireAt is zero to leave its expiry as it is.
func (r *replay) sendPlaceholder(database int64, key []byte, typeName string, expireAt int64) error {
	err := r.sendAny(database, "SADD", key, r.placeholders.member(typeName))
	if err != nil || expireAt == 0 {
		return err
	}
	return r.sendAny(database, "PEXPIREAT", key, expireAt)
}

// loadForeignCommand replays a command of an AOF that writes a foreign type. Its name was read. Redis logs only the
// commands that succeed, so their first argument is usually a key of that type.
func (r *replay) loadForeignCommand(in *aof.Reader, database int64, typeName string) error {
	args, err := r.readArgs(in, min(in.Left(), 1))
	if err != nil || len(args) < 2 {
		return err
	}
	switch string(args[0]) {
	case "ts.madd", "graph.config", "graph.constraint": // they create no key, and may begin with something else
		return nil
	case "graph.delete":
		return r.sendAny(database, "DEL", args[1])
	}
	return r.sendPlaceholder(database, args[1], typeName, 0)
}

// sweepKeys is how many keys one step of the search for placeholders examines.
const sweepKeys = 1000

// sweepScript removes the members ARGV[2...] from the sets KEYS. It returns each key that was a placeholder and has not
// expired at the time ARGV[1], followed by the index of its member. A set with other members is one that has reused the
// name of an emptied key.
const sweepScript = `local found, now = {}, tonumber(table.remove(ARGV, 1))
for _, key in ipairs(KEYS) do
	for i, is in ipairs(redis.call('SMISMEMBER', key, unpack(ARGV))) do
		if is == 1 then
			local expiry = redis.call('PEXPIRETIME', key)
			redis.call('SREM', key, ARGV[i])
			if redis.call('EXISTS', key) == 0 and (expiry < 0 or expiry >= now) then
				table.insert(found, key)
				table.insert(found, i - 1)
			end
		end
	end
end
return found`

// sweep counts and removes the placeholders in a database.
func (r *replay) sweep(ctx context.Context, database int64) error {
	execute, types := r.out.executor(database), r.placeholders.types
	arguments := []any{r.Now}
	for _, c := range types {
		arguments = append(arguments, r.placeholders.member(c.name))
	}
	for cursor := "0"; ; {
		page, err := execute(ctx, "SCAN", cursor, "TYPE", "set", "COUNT", sweepKeys)
		if err != nil {
			return err
		}
		keys := page.Elems[1].Elems
		script := []any{"EVAL", sweepScript, len(keys)}
		for _, key := range keys {
			script = append(script, key.Bytes)
		}
		found, err := execute(ctx, append(script, arguments...)...)
		if err != nil {
			return err
		}
		for pair := range slices.Chunk(found.Elems, 2) {
			types[pair[1].Int].add(database, pair[0].Bytes)
		}
		cursor = page.Elems[0].Text()
		if cursor == "0" {
			return nil
		}
	}
}

// checkTypes removes all placeholders, and returns a [TypeError] if there were any. With SkipTypes it reports them as
// warnings instead.
func (r *replay) checkTypes(ctx context.Context) error {
	if r.placeholders.types == nil {
		return nil
	}
	for database := range int64(slot.Single) {
		if err := r.sweep(ctx, database); err != nil {
			return fmt.Errorf("count the keys of unsupported types: %w", err)
		}
	}
	counts := slices.DeleteFunc(r.placeholders.types, func(c *typeCount) bool { return c.keys == 0 })
	slices.SortFunc(counts, byKeys)
	if len(counts) > 0 && !r.SkipTypes {
		return &TypeError{counts, r.aof}
	}
	for _, c := range counts {
		r.progress.LeftOut += c.keys
		r.OnWarning("LEFT OUT: " + c.String())
	}
	return nil
}
