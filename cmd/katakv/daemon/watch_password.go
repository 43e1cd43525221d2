package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// passwordPollInterval is how often a node reads its watch-password-file.
	passwordPollInterval = time.Second
	// passwordOverlap is how long the previous password stays valid. A kubelet takes up to 90 s to update a mounted
	// Secret, and commands in that pod use the previous password meanwhile.
	passwordOverlap = 2 * time.Minute
)

// defaultUser is the cluster's default user.
type defaultUser interface {
	// current returns nil while the node is no member.
	current() *access.User
	// change applies rules of ACL SETUSER.
	change(ctx context.Context, rules ...string) error
}

// passwordRecord is what a node remembers of its watch-password-file.
type passwordRecord struct {
	// Hash is that of the file's password, as in ACL GETUSER; empty: no password.
	Hash string `json:"hash"`
	// Replacing is set while this node still has to add that password, or to remove the others.
	Replacing bool `json:"replacing,omitempty"`
}

// passwordWatch implements watch-password-file. When the file changes, it adds the new password to the default user,
// and removes all others after passwordOverlap.
//
// Only a change of the file acts, so an outdated file undoes neither another node's change nor an ACL SETUSER. If the
// user has the new password already, whoever added it removes the old one: another node, or an operator who wants a
// longer overlap.
//
// KATAKV_PASSWORD on a node of a cluster is treated as such a file, which changes only between two starts. That holds
// only if the node has had the variable since it was empty or its cluster open. Otherwise the password was set in
// another way, and the variable may be meant for commands: a typing error in it must not replace the password.
type passwordWatch struct {
	// setting is watch-password-file with a file, or KATAKV_PASSWORD with a password.
	setting, file, password string
	recordFile              string
	user                    defaultUser
	logger                  *slog.Logger

	record   passwordRecord
	recorded bool          // record is on disk
	deadline time.Duration // when the overlap ends, on the monotonic clock
}

// newPasswordWatch returns nil if the node has nothing to watch. Without a record, the file counts as unchanged.
func newPasswordWatch(cfg *Config, logger *slog.Logger) (*passwordWatch, error) {
	w := &passwordWatch{
		file: cfg.WatchPasswordFile, password: cfg.clusterPassword(), logger: logger,
		recordFile: filepath.Join(cfg.Data, datadir.PasswordRecordName), deadline: clock.Monotonic() + passwordOverlap,
	}
	switch {
	case w.file != "":
		w.setting = "watch-password-file"
	case w.password != "":
		w.setting = "KATAKV_PASSWORD"
	default:
		return nil, nil
	}
	hash, err := w.readHash()
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(w.recordFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the record of the password: %w", err)
	}
	w.recorded = json.Unmarshal(data, &w.record) == nil
	if !w.recorded {
		w.record = passwordRecord{Hash: hash}
	}
	if w.recorded || w.file != "" {
		return w, nil
	}
	_, m, _ := datadir.Peek(cfg.Data) // the node reports an error when it opens the directory
	stored := auth.New(logger).Users(m).Default()
	if stored.NeedsNoPassword() {
		return w, nil
	}
	if !stored.AcceptsHash(hash) {
		logger.Warn("the cluster keeps its password, which was not set by KATAKV_PASSWORD and differs from it: " +
			"change it with CONFIG SET requirepass")
	}
	return nil, nil
}

// run watches the file until ctx ends. It logs an error only if it differs from the previous one.
func (w *passwordWatch) run(ctx context.Context, user defaultUser) {
	w.user = user
	for logged := ""; ctx.Err() == nil; clock.SleepUnless(ctx.Done(), passwordPollInterval) {
		err := w.step(ctx)
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			w.logger.Warn(w.setting+" cannot be applied yet", "error", err)
		}
		settled := w.recorded && err == nil && !w.record.Replacing && w.user.current() != nil
		if settled && w.file == "" {
			return // a variable cannot change
		}
	}
}

// step reads the file once, and takes the next step of a password change.
func (w *passwordWatch) step(ctx context.Context) error {
	user := w.user.current()
	if user == nil {
		return nil
	}
	hash, err := w.readHash()
	if err != nil {
		return err
	}
	rule, isSet := "#"+hash, slices.Contains(user.Record().Passwords, hash)
	if hash == "" {
		rule, isSet = "nopass", user.AnyPassword()
	}
	switch {
	case hash != w.record.Hash:
		w.deadline = clock.Monotonic() + passwordOverlap
		err = w.save(passwordRecord{Hash: hash, Replacing: w.record.Replacing || !isSet})
	case !w.recorded:
		err = w.save(w.record)
		if err == nil && !isSet {
			w.logger.Warn("the default user's password differs from " + w.setting + ", and stays until that changes")
		}
	}
	switch {
	case err != nil || !w.record.Replacing:
		return err
	case !isSet:
		err = w.user.change(ctx, rule)
		w.deadline = clock.Monotonic() + passwordOverlap
		return err
	case clock.Monotonic() < w.deadline:
		return nil
	}
	if err := w.user.change(ctx, "resetpass", rule); err != nil {
		return err
	}
	return w.save(passwordRecord{Hash: hash})
}

// readHash returns the hash of the file's password, or "" for [config.NoPasswordFile].
func (w *passwordWatch) readHash() (string, error) {
	switch w.file {
	case config.NoPasswordFile:
		return "", nil
	case "":
		return access.Hash([]byte(w.password)), nil
	}
	password, err := tlsconfig.ReadNewPassword("watch-password-file", w.file)
	return access.Hash([]byte(password)), err
}

func (w *passwordWatch) save(record passwordRecord) error {
	data, _ := json.Marshal(record) // a string and a bool always encode
	err := disk.Replace(w.recordFile, data, 0o600)
	if err == nil {
		err = disk.SyncDir(filepath.Dir(w.recordFile))
	}
	if err != nil {
		return fmt.Errorf("record the password: %w", err)
	}
	w.record, w.recorded = record, true
	return nil
}

// clusterDefaultUser is the [defaultUser] of a node's cluster.
type clusterDefaultUser struct {
	node resettingNode
	auth *auth.Authenticator
	// setting says in the log what has changed the user.
	setting string
}

func (u clusterDefaultUser) current() *access.User {
	m := u.node.Topology().Map
	if m == nil {
		return nil
	}
	return u.auth.Users(m).Default()
}

func (u clusterDefaultUser) change(ctx context.Context, rules ...string) error {
	modifiers := make([][]byte, len(rules))
	for i, rule := range rules {
		modifiers[i] = []byte(rule)
	}
	return u.auth.Change(ctx, u.node, auth.SetUser(katakv.DefaultUser, modifiers), "by", u.setting)
}
