package server

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// aclHandlers are the [handlerNames] of ACL.
var aclHandlers = map[string]func(*request){
	"acl|setuser": (*request).aclSetUser,
	"acl|getuser": (*request).aclGetUser,
	"acl|deluser": (*request).aclDelUser,
	"acl|list":    (*request).aclList,
	"acl|users":   (*request).aclUsers,
	"acl|whoami":  (*request).aclWhoAmI,
	"acl|cat":     (*request).aclCat,
	"acl|genpass": (*request).aclGenPass,
	"acl|log":     (*request).aclLog,
	"acl|dryrun":  (*request).aclDryRun,
	"acl|help":    (*request).help,
}

// changeUsers changes the cluster's users: plan gets the present ones and returns the changes. It returns once every
// reachable node enforces them.
func (r *request) changeUsers(plan auth.Plan) error {
	return r.server.auth.Change(r.server.ctx, r.server.config.Backend, plan, r.changedBy()...)
}

// changedBy names the client for the log entry of a change of users.
func (r *request) changedBy() []any {
	return []any{"by", r.userName(), "client", r.net.RemoteAddr().String()}
}

// refreshMap brings the node's cluster map up to date, for a command that reports users or settings.
func (r *request) refreshMap() *placement.Map {
	backend := r.server.config.Backend
	return mapchange.Latest(r.server.ctx, backend, backend.Health())
}

// latestUsers returns the users for a command that reports them.
func (r *request) latestUsers() *auth.Users { return r.server.auth.Users(r.refreshMap()) }

// failWith writes an error, with its own code if it comes from the cluster.
func (r *request) failWith(err error) {
	var coded *katakv.Error
	if errors.As(err, &coded) {
		writeError(r.w, r.topology, coded)
		return
	}
	r.fail(err.Error())
}

// aclSetUser is ACL SETUSER username [rule ...].
func (r *request) aclSetUser() {
	if err := r.changeUsers(auth.SetUser(string(r.args[2]), r.args[3:])); err != nil {
		r.failWith(err)
		return
	}
	r.ok()
}

// aclDelUser is ACL DELUSER username ....
func (r *request) aclDelUser() {
	names, deleted := make(map[string]bool), 0
	for _, name := range r.args[2:] {
		if string(name) == katakv.DefaultUser {
			r.fail("The 'default' user cannot be removed")
			return
		}
		names[string(name)] = true
	}
	err := r.changeUsers(func(users *auth.Users) (changes []placement.UserChange, _ error) {
		deleted = 0
		for _, name := range slices.Sorted(maps.Keys(names)) {
			change := placement.UserChange{Name: name}
			if user := users.Find(name); user != nil {
				change.Seen = user.Changed()
				deleted++
			}
			changes = append(changes, change)
		}
		return changes, nil
	})
	if err != nil {
		r.failWith(err)
		return
	}
	r.kill(&killFilter{users: names}) // connections to other nodes end with their next command
	r.w.Int(int64(deleted))
}

// aclGetUser is ACL GETUSER username.
func (r *request) aclGetUser() {
	user := r.latestUsers().Find(string(r.args[2]))
	if user == nil {
		r.w.Null()
		return
	}
	own, selectors := user.Rules()
	r.w.MapHeader(6)
	r.w.BulkString("flags")
	r.w.SetHeader(len(user.Flags()))
	for _, flag := range user.Flags() {
		r.w.BulkString(flag)
	}
	r.w.BulkString("passwords")
	r.w.ArrayHeader(len(user.Passwords()))
	for _, hash := range user.Passwords() {
		r.w.BulkString(hash)
	}
	r.writeRules(&own)
	r.w.BulkString("selectors")
	r.w.ArrayHeader(len(selectors))
	for i := range selectors {
		r.w.MapHeader(3)
		r.writeRules(&selectors[i])
	}
}

func (r *request) writeRules(rules *access.Rules) {
	for _, pair := range [][2]string{{"commands", rules.Commands}, {"keys", rules.Keys}, {"channels", rules.Channels}} {
		r.w.BulkString(pair[0])
		r.w.BulkString(pair[1])
	}
}

func (r *request) aclList() {
	all := r.latestUsers().All()
	r.w.ArrayHeader(len(all))
	for _, user := range all {
		r.w.BulkString(user.String())
	}
}

func (r *request) aclUsers() {
	all := r.latestUsers().All()
	r.w.ArrayHeader(len(all))
	for _, user := range all {
		r.w.BulkString(user.Name())
	}
}

func (r *request) aclWhoAmI() {
	r.w.BulkString(r.userName())
}

// userName returns the name of the connection's user. Any goroutine may call it.
func (c *conn) userName() (name string) {
	c.withInfo(func(s *connInfo) { name = s.user })
	return name
}

// aclCat is ACL CAT [category].
func (r *request) aclCat() {
	if len(r.args) == 2 {
		r.w.ArrayHeader(len(access.Categories))
		for _, name := range access.Categories {
			r.w.BulkString(name)
		}
		return
	}
	specs, ok := access.CategoryCommands(string(r.args[2]))
	if !ok || len(r.args) > 3 {
		r.fail("Unknown category '" + printable(r.args[2]) + "'")
		return
	}
	names := make([]string, 0, len(specs))
	for _, spec := range specs {
		if spec.Refusal == "" {
			names = append(names, spec.FullName())
		}
	}
	r.w.ArrayHeader(len(names))
	for _, name := range names {
		r.w.BulkString(name)
	}
}

// aclGenPass is ACL GENPASS [bits].
func (r *request) aclGenPass() {
	const most = 4096
	bits := int64(256)
	if len(r.args) > 2 {
		n, ok := syntax.ParseInt(r.args[2])
		if !ok || len(r.args) > 3 {
			r.fail(notInteger)
			return
		}
		bits = n
	}
	if bits <= 0 || bits > most {
		r.fail("ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	random := make([]byte, (bits+7)/8)
	_, _ = rand.Read(random) // never fails
	r.w.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
}

// aclDryRun is ACL DRYRUN username command [argument ...].
func (r *request) aclDryRun() {
	user := r.latestUsers().Find(string(r.args[2]))
	if user == nil {
		r.fail("User '" + printable(r.args[2]) + "' not found")
		return
	}
	args := r.args[3:]
	if _, ok := command.Lookup(args[0]); !ok {
		r.fail("Command '" + printable(args[0]) + "' not found")
		return
	}
	spec, refusal := command.Resolve(args)
	if refusal != nil {
		writeError(r.w, r.topology, refusal)
		return
	}
	if v := user.Check(spec, args); v.Reason != access.Allowed {
		r.w.BulkString(v.Explain(user))
		return
	}
	r.ok()
}

// setPassword is CONFIG SET requirepass: it replaces the default user's passwords. An empty one means that none is
// needed.
func setPassword(c *clusterChange, password string) {
	modifiers := [][]byte{[]byte("resetpass"), []byte(">" + password)}
	if password == "" {
		modifiers = [][]byte{[]byte("nopass")}
	}
	c.users = auth.SetUser(katakv.DefaultUser, modifiers)
}

// equalFold compares an argument with a word.
func equalFold(arg []byte, word string) bool { return strings.EqualFold(string(arg), word) }
