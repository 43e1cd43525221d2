package access

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Redis has no ACL rule for databases. A connection begins in database 0, and operators confine a user by denying
// SELECT, or by allowing it only with some arguments. KataKV's own ways to name a database need the same permission.

var selectSpec = lookup("select")

// MayUseDatabase reports whether the user could reach a database on a new connection: it is database 0, or the user may
// SELECT it. database is an internal number, so slot.Single is a database 0 too.
func (u *User) MayUseDatabase(database uint8) bool {
	if u.fullKeyAccess || database == 0 || database == slot.Single {
		return true
	}
	args := [][]byte{nil, syntax.Number(uint64(database))}
	return slices.ContainsFunc(u.selectors, func(s selector) bool { return s.commands.allows(selectSpec, args) })
}

// MayUseAllDatabases reports whether [User.MayUseDatabase] is true of every database.
func (u *User) MayUseAllDatabases() bool {
	for database := range uint8(slot.Single) {
		if !u.MayUseDatabase(database) {
			return false
		}
	}
	return true
}

// CheckDatabase returns the error for the client unless [User.MayUseDatabase].
func (u *User) CheckDatabase(database uint8) *katakv.Error {
	if u.MayUseDatabase(database) {
		return nil
	}
	return katakv.Errorf(katakv.CodeNoPermission,
		"User %s has no permissions to run the 'select' command for database %d", u.Name(), database)
}
