package scripts

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/script"
)

// functions has the libraries of functions, because shards only execute them by source. Nodes may use them for
// [scripting.FunctionsLease], then they ask whether there are newer ones.
type functions struct {
	mu        sync.Mutex // held while one caller asks, so that others wait for the answer
	libraries script.Libraries
	revision  katakv.Revision
	begun     time.Duration // when the last reading began, by clock.Boot; zero: never
	err       *katakv.Error // of the last reading
}

// findFunction returns the source that calls a function of a library. It returns nil if functions are not known yet in
// the cluster.
func (c *Cache) findFunction(ctx context.Context, name string) ([]byte, *katakv.Error) {
	if t := c.host.Topology(); t.Map == nil || t.Map.FeatureLevel < feature.Functions {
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
	return script.UnknownFunction(name), nil
}

// get returns the libraries as they were when the caller asked, or later. Callers share a reading that has begun since
// they asked, even if it failed or took longer than the lease: else each would wait for those before it.
func (f *functions) get(
	asked time.Duration, run func(command.Operation) command.Reply,
) (script.Libraries, *katakv.Error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	begun := clock.Boot()
	if f.begun == 0 || f.begun < asked && (f.err != nil || begun-f.begun >= scripting.FunctionsLease) {
		f.begun, f.err = begun, f.read(run)
	}
	return f.libraries, f.err
}

// read reads the libraries if they have changed since the last reading.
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
		// The value may be newer than its description: then the next reading finds another revision.
		f.libraries, f.revision = libraries, described.Revision
	}
	return nil
}
