package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

const (
	backupExtrasPath  = "/v1/backup/extras"
	restoreExtrasPath = "/v1/restore/extras"

	// maxExtrasBytes is enough for all scripts, indexes and users of a backup, with their bytes in base64.
	maxExtrasBytes = 2 * (backup.MaxScriptsBytes + 2*definitions.MaxBytes + placement.MaxUsers*placement.MaxRulesBytes)
	// scriptPage is how many scripts are read at a time.
	scriptPage = 100
	// scriptsTimeout ends the reading of scripts, so that a backup is made without them: katakv backup waits 20 seconds
	// for the answer, and a page that is being read may take as long as any request, 5 seconds.
	scriptsTimeout = 10 * time.Second
)

// extras serves the contents of a backup other than keys: users, functions and cached scripts. Users include password
// hashes, so they need the permission for ACL LIST. Scripts are omitted if they are too large or too slow to read,
// since clients can load them again. LeftOut explains each omission.
func (b *backups) extras(_ http.ResponseWriter, r *http.Request) (any, error) {
	m := mapchange.Latest(r.Context(), b.backend, b.backend.Health())
	if m == nil {
		return nil, router.ErrNoCluster
	}
	extras := backup.Extras{Users: m.Users}
	if user := auth.UserOf(r.Context()); !user.MayRun("acl|list") {
		extras.Users = nil
		extras.LeftOut = append(extras.LeftOut, "users: "+lacks(user, "acl|list"))
	}
	var err error
	extras.Functions, err = b.functions(r.Context())
	if err == nil {
		extras.Scripts, err = b.scripts(r.Context())
	}
	if errors.Is(err, errManyScripts) || errors.Is(err, errSlowScripts) {
		extras.LeftOut = append(extras.LeftOut, "scripts: "+err.Error())
		err, extras.Scripts = nil, nil
	}
	if err != nil {
		return nil, err
	}
	return extras, nil
}

var (
	errManyScripts = errors.New("the script cache is too large; clients must repeat SCRIPT LOAD")
	errSlowScripts = errors.New("reading the script cache timed out; clients must repeat SCRIPT LOAD")
)

// scripts returns the source of all scripts in the cluster's script cache, for a backup. It scans their hashes page by
// page, and skips scripts that are removed meanwhile. It gives up with errManyScripts or errSlowScripts if they exceed
// the limits on size or time.
func (b *backups) scripts(ctx context.Context) (sources [][]byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, scriptsTimeout, errSlowScripts)
	defer cancel()
	size := 0
	for cursor := []byte("0"); ; {
		count := strconv.AppendInt(nil, scriptPage, 10)
		found, err := b.run(ctx, scripting.StoredScripts("scan", cursor, []byte("COUNT"), count))
		if err != nil {
			return nil, err
		}
		// As in SCAN, the reply has the next cursor and then the keys.
		page := found[0].Reply.Array
		var reads []command.Operation
		for i := range page[1].Array {
			reads = append(reads, scripting.StoredScripts("get", page[1].Array[i].Bulk))
		}
		calls, err := b.run(ctx, reads...)
		if err != nil {
			return nil, err
		}
		for i := range calls {
			if source := calls[i].Reply.Bulk; calls[i].Reply.Kind == command.ReplyBulk {
				sources = append(sources, source)
				size += len(source)
			}
		}
		if size > backup.MaxScriptsBytes {
			return nil, errManyScripts
		}
		if cursor = page[0].Bulk; string(cursor) == "0" {
			return sources, nil
		}
	}
}

// functions returns all libraries of functions, or nil.
func (b *backups) functions(ctx context.Context) ([]byte, error) {
	calls, err := b.run(ctx, scripting.StoredFunctions("get", scripting.LibrariesKey))
	if err != nil {
		return nil, err
	}
	return calls[0].Reply.Bulk, nil
}

// run executes operations for a backup or restore as one batch, forwarded to the shards' leaders, and returns the calls
// with their replies. The error is the cause for which ctx has ended, or else the first error reply.
func (b *backups) run(ctx context.Context, operations ...command.Operation) ([]router.Call, error) {
	calls := make([]router.Call, len(operations))
	for i := range operations {
		calls[i].Operation = operations[i]
	}
	if len(calls) > 0 {
		b.backend.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls})
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	for i := range calls {
		if err := calls[i].Reply.Err; err != nil {
			return nil, err
		}
	}
	return calls, nil
}

// restoreExtras restores the contents of a backup other than keys: scripts, functions, search indexes, and users if the
// cluster has none of its own. Each kind needs the permission for the equivalent Redis command. Without it, that kind
// is skipped and listed in the response's LeftOut.
//
// Users come last, because they may revoke the caller's access. The body may be large, so only one such request or
// large frame is restored at a time.
func (b *backups) restoreExtras(w http.ResponseWriter, r *http.Request, users *auth.Authenticator) (any, error) {
	b.large.Lock()
	defer b.large.Unlock()
	_ = http.NewResponseController(w).SetReadDeadline(clock.Wall().Add(adminapi.BackupStall))
	var extras backup.Extras
	if err := json.NewDecoder(r.Body).Decode(&extras); err != nil {
		return nil, katakv.Errorf(katakv.CodeInvalid, "read users and scripts: %v", err)
	}
	t := b.backend.Topology()
	if t.Map == nil {
		return nil, router.ErrNoCluster
	}
	clearDeadlines(w)
	user, written := auth.UserOf(r.Context()), backup.ExtrasWritten{}
	switch {
	case len(extras.Scripts) == 0:
	case !user.MayRun("script|load"):
		written.LeftOut = append(written.LeftOut, "scripts: "+lacks(user, "script|load"))
	default:
		if err := b.loadScripts(r.Context(), extras.Scripts); err != nil {
			return nil, err
		}
		written.Scripts = len(extras.Scripts)
	}
	switch {
	case len(extras.Functions) == 0:
	case !user.MayRun("function|restore"):
		written.LeftOut = append(written.LeftOut, "functions: "+lacks(user, "function|restore"))
	default:
		// Restored libraries replace those of the same names, unless another one has a function of the same name.
		restore := scripting.StoredFunctions("function|restore", extras.Functions, []byte("REPLACE"))
		_, err := b.run(r.Context(), restore)
		if libraries, _ := scripting.Libraries(extras.Functions); err == nil {
			written.Libraries = len(libraries)
		} else {
			written.LeftOut = append(written.LeftOut, "functions: "+err.Error())
		}
	}
	if err := b.restoreIndexes(r.Context(), extras.Indexes, &written); err != nil {
		return nil, err
	}
	if err := b.restoreDialect(r.Context(), extras.SearchDialect, &written); err != nil {
		return nil, err
	}
	switch {
	case len(extras.Users) == 0:
	case !user.MayRun("acl|setuser"):
		written.LeftOut = append(written.LeftOut, "users: "+lacks(user, "acl|setuser"))
	default:
		err := b.addUsers(r.Context(), users, extras.Users, user.Name())
		if _, failed := errors.AsType[*katakv.Error](err); failed {
			return nil, err
		}
		if err != nil {
			written.LeftOut = append(written.LeftOut, "users: "+err.Error())
		} else {
			written.Users = len(extras.Users)
		}
	}
	return written, nil
}

// restoreIndexes defines the search indexes of a backup, and records their number in written. The nodes then build them
// in the background. If the user lacks a permission, it records the omission instead of failing the restore.
func (b *backups) restoreIndexes(ctx context.Context, all []definitions.Exported, written *backup.ExtrasWritten) error {
	user := auth.UserOf(ctx)
	inDeniedDatabase := func(index definitions.Exported) bool { return !user.MayUseDatabase(index.Database) }
	switch {
	case len(all) == 0:
		return nil
	case !user.MayRun("ft.create"):
		written.LeftOut = append(written.LeftOut, "search indexes: "+lacks(user, "ft.create"))
		return nil
	case slices.ContainsFunc(all, inDeniedDatabase):
		written.LeftOut = append(written.LeftOut, "search indexes: "+lacks(user, "select"))
		return nil
	}
	if err := b.backend.ImportIndexes(ctx, all); err != nil {
		return err
	}
	written.Indexes = len(all)
	return nil
}

// restoreDialect sets the default search dialect, unless it is zero. If the user may not change settings, it records
// the omission instead of failing the restore.
func (b *backups) restoreDialect(ctx context.Context, d placement.SearchDialect, written *backup.ExtrasWritten) error {
	switch user := auth.UserOf(ctx); {
	case d == 0 || d.String() == b.backend.Topology().Map.Settings.SearchDefaultDialect.String():
		return nil
	case !user.MayRun("config|set"):
		written.LeftOut = append(written.LeftOut, "the default search dialect: "+lacks(user, "config|set"))
		return nil
	}
	return b.backend.Change(ctx, placement.Change{SetSearchDialect: &placement.SetSearchDialect{Dialect: d}})
}

func lacks(user *access.User, command string) string {
	return user.Name() + " needs the permission for '" + command + "'"
}

// loadScripts validates the Lua scripts of a backup and stores them in the cluster's script cache under their hashes,
// in batches, so that EVALSHA works after a restore.
func (b *backups) loadScripts(ctx context.Context, sources [][]byte) error {
	for some := range slices.Chunk(sources, scriptPage) {
		var writes []command.Operation
		for _, source := range some {
			if err := scripting.CheckSource(source); err != nil {
				return err
			}
			writes = append(writes, scripting.StoredScripts("set", []byte(lualib.Hash(source)), source))
		}
		if _, err := b.run(ctx, writes...); err != nil {
			return err
		}
	}
	return nil
}

var errOwnUsers = errors.New("the cluster already has users, which were kept")

// addUsers restores the users of a backup into a cluster that has none, and never overwrites existing users. It
// succeeds if exactly these users exist already, so that a restore can be retried. by names the requesting user, for
// the log.
func (b *backups) addUsers(ctx context.Context, a *auth.Authenticator, users []placement.User, by string) error {
	changes := make([]placement.UserChange, len(users))
	for i := range users {
		changes[i] = placement.UserChange{Name: users[i].Name, User: &users[i]}
	}
	return a.Change(ctx, b.backend, func(*auth.Users) ([]placement.UserChange, error) {
		switch own := b.backend.Topology().Map.Users; {
		case len(own) == 0:
			return changes, nil
		case slices.EqualFunc(own, users, sameUser):
			return nil, nil
		}
		return nil, errOwnUsers
	}, "by", by)
}

// sameUser reports whether two users differ only in when they were changed.
func sameUser(a, b placement.User) bool {
	a.Since, a.Changed = b.Since, b.Changed
	return reflect.DeepEqual(a, b)
}
