package scriptsource

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/lualib"
)

// functions caches the cluster's function libraries, because shards execute functions only by source. The cache is
// valid for [scripting.FunctionsLease] from the start of the read that filled it. A change of a library is acknowledged
// only after that time, so that afterwards no node calls the old one.
type functions struct {
	mu        sync.Mutex // held while one caller asks, so that others wait for the answer
	libraries lualib.Libraries
	revision  katakv.Revision
	begun     time.Duration // when the last reading began, by clock.Boot; zero: never
	err       *katakv.Error // of the last reading
}

// findFunction returns the script source that executes an FCALL: a call of the named function in its library, or
// [lualib.UnknownFunction] if no library has it. It returns nil if the node is in no cluster yet.
func (c *Cache) findFunction(ctx context.Context, name string) ([]byte, *katakv.Error) {
	if c.host.Topology().Map == nil {
		return nil, nil
	}
	libraries, err := c.functions.get(clock.Boot(), func(op command.Operation) command.Reply {
		return c.host.Ask(ctx, op)[0].Reply
	})
	if err != nil {
		return nil, katakv.Errorf(err.Code, "read function libraries: %s", err.Message)
	}
	if library := libraries.Function(name); library != nil {
		return library.Call(name), nil
	}
	return lualib.UnknownFunction(name), nil
}

// get returns the function libraries for a caller that arrived at the time asked. It reads them from their shard again,
// by run, if the cache's lease has expired or the last read failed.
//
// A read that began after the caller arrived is always fresh enough, so the caller shares its result, even if it failed
// or outlasted the lease. Otherwise all callers queued on the mutex would repeat the read, one after the other.
func (f *functions) get(
	asked time.Duration, run func(command.Operation) command.Reply,
) (lualib.Libraries, *katakv.Error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	begun := clock.Boot()
	if f.begun == 0 || f.begun < asked && (f.err != nil || begun-f.begun >= scripting.FunctionsLease) {
		f.begun, f.err = begun, f.read(run)
	}
	return f.libraries, f.err
}

// read refreshes the cached libraries from the key that stores them. It first fetches only the key's revision, and
// transfers and parses the libraries only if the revision has changed.
func (f *functions) read(run func(command.Operation) command.Reply) *katakv.Error {
	reply := run(scripting.StoredFunctions("kata|type", scripting.LibrariesKey))
	if reply.Kind == command.ReplyError {
		return reply.Err
	}
	described, found, err := kata.DecodeDescription(&reply)
	if err != nil {
		return katakv.Errorf(katakv.CodeInternal, "%v", err)
	}
	if described.Revision == f.revision {
		return nil
	}
	reply = run(scripting.StoredFunctions("get", scripting.LibrariesKey))
	if reply.Kind == command.ReplyError {
		return reply.Err
	}
	f.libraries, f.revision = nil, 0
	if found && reply.Kind == command.ReplyBulk {
		libraries, err := scripting.Libraries(reply.Bulk)
		if err != nil {
			return err
		}
		// The value may be newer than the revision that was read before it. That is harmless: the next refresh sees
		// another revision, and fetches the value again.
		f.libraries, f.revision = libraries, described.Revision
	}
	return nil
}
