package redisconf

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
)

// Accounts are the directives that define users.
type Accounts struct {
	// Password is that of requirepass. It applies unless a user line defines the default user.
	Password string
	// OverridePassword, if not empty, replaces the default user's passwords wherever they are defined.
	OverridePassword string
	// File is the ACL file, or empty.
	File string
	// AllChannels gives new and reset users access to all pub/sub channels.
	AllChannels bool

	// lines has the arguments of each user directive: a name and its rules.
	lines [][]string
}

func (a *Accounts) areDefined() bool { return a.Password != "" || a.File != "" || a.lines != nil }

// addUser applies the directive "user NAME RULES...". It stores the text for [Accounts.Users] to compile, because a
// later acl-pubsub-default changes what the rules mean. Compiling here only validates them.
func addUser(c *Config, _ string, args []string) error {
	if len(args) == 0 {
		return errArguments
	}
	if _, err := c.Accounts.compile(args); err != nil { // reported here with its line
		return err
	}
	c.Accounts.lines = append(c.Accounts.lines, args)
	return nil
}

// Users returns the users that Redis's configuration defines, in user directives or in the ACL file, which each call
// reads again. Unless they define the default user, it is added with the password of requirepass. OverridePassword
// replaces that user's passwords in either case.
func (a *Accounts) Users() ([]*access.User, error) {
	var users []*access.User
	add := func(line []string) error {
		user, err := a.compile(line)
		if err == nil && slices.ContainsFunc(users, func(u *access.User) bool { return u.Name() == user.Name() }) {
			err = fmt.Errorf("user %.60q is defined twice", user.Name())
		}
		if err == nil && len(users) == placement.MaxUsers {
			err = fmt.Errorf("more than %d users are defined", placement.MaxUsers)
		}
		users = append(users, user)
		return err
	}
	if a.File != "" && len(a.lines) > 0 {
		return nil, errors.New("aclfile cannot be combined with user directives: define all users in one place")
	}
	for _, line := range a.lines {
		if err := add(line); err != nil {
			return nil, err
		}
	}
	if err := a.readFile(add); err != nil {
		return nil, err
	}
	at := slices.IndexFunc(users, func(u *access.User) bool { return u.Name() == katakv.DefaultUser })
	if at < 0 {
		at, users = len(users), append(users, withPassword(access.Default(), a.Password))
	}
	users[at] = withPassword(users[at], a.OverridePassword)
	return users, nil
}

// withPassword returns the user with this password in place of all others. An empty password changes nothing.
func withPassword(user *access.User, password string) *access.User {
	if password == "" {
		return user
	}
	changed, _ := user.With([][]byte{[]byte("resetpass"), []byte(">" + password)}) // these rules cannot fail
	return changed
}

// compile returns the user that a user directive or a line of the ACL file defines. line has the name, then the ACL
// rules.
func (a *Accounts) compile(line []string) (*access.User, error) {
	if err := placement.CheckUserName(line[0]); err != nil {
		return nil, err
	}
	// ResetToAllChannels adds its rule after each reset, so this one makes acl-pubsub-default apply from the start.
	rules := [][]byte{[]byte("reset")}
	for _, rule := range line[1:] {
		rules = append(rules, []byte(rule))
	}
	if a.AllChannels {
		rules = access.ResetToAllChannels(rules)
	}
	return access.New(line[0]).With(rules)
}

// readFile calls add with the name and rules of each user in the ACL file, if one is configured. Unlike redis.conf,
// that file has no quoting, so lines are split at spaces only.
func (a *Accounts) readFile(add func(line []string) error) error {
	if a.File == "" {
		return nil
	}
	file, err := os.Open(a.File)
	if err != nil {
		return fmt.Errorf("read the ACL file: %w", err)
	}
	defer file.Close()
	return forEachRawLine(file, a.File, func(line []byte) error {
		words := strings.FieldsFunc(string(line), func(r rune) bool { return r == ' ' })
		if len(words) < 2 || words[0] != "user" {
			return errors.New("the line must begin with 'user' and a name")
		}
		return add(words[1:])
	})
}

// Save implements ACL SAVE: it replaces the ACL file with these users, and keeps its permissions. It syncs a temporary
// file, renames it, and syncs the directory, so that a crash leaves either the old or the new file.
func (a *Accounts) Save(users []*access.User) error {
	var text bytes.Buffer
	for _, user := range users {
		text.WriteString(user.String() + "\n")
	}
	dir := filepath.Dir(a.File)
	temp, err := os.CreateTemp(dir, filepath.Base(a.File)+".tmp-*")
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	if info, statErr := os.Stat(a.File); statErr == nil {
		err = temp.Chmod(info.Mode().Perm())
	}
	_, writeErr := temp.Write(text.Bytes())
	if err := errors.Join(err, writeErr, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := os.Rename(temp.Name(), a.File); err != nil {
		return err
	}
	return disk.SyncDir(dir)
}
