package server

import (
	"crypto/rand"
	"encoding/hex"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// changeUsers changes the cluster's users: plan gets the present ones and returns the changes. It returns once every
// reachable node enforces them.
func (r *request) changeUsers(plan auth.Plan) error {
	return r.server.auth.Change(r.server.ctx, r.server.config.Backend, plan, r.changedBy()...)
}

// changedBy names the client for the log entry of a change of users.
func (r *request) changedBy() []any {
	return []any{"by", r.status.profile().user, "client", r.link.net.RemoteAddr().String()}
}

// latestUsers brings the node's cluster map up to date, and returns its users.
func (r *request) latestUsers() *auth.Users {
	s := r.server
	return s.auth.Users(mapchange.Latest(s.ctx, s.config.Backend, s.config.Backend.Health()))
}

// aclSetUser is ACL SETUSER username [rule ...].
func (r *request) aclSetUser() {
	if err := r.changeUsers(r.server.setUser(string(r.Args[2]), r.Args[3:])); err != nil {
		r.Error(err)
		return
	}
	r.OK()
}

// aclDelUser answers ACL DELUSER username ...: it removes the users from the cluster, closes their connections to this
// port, and replies with the number that existed.
func (r *request) aclDelUser() {
	names, deleted := make(map[string]bool), 0
	for _, name := range r.Args[2:] {
		if string(name) == katakv.DefaultUser {
			r.Fail("The 'default' user cannot be removed")
			return
		}
		names[string(name)] = true
	}
	err := r.changeUsers(func(users *auth.Users) (changes []placement.UserChange, _ error) {
		// The plan is called again after a concurrent change of users.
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
		r.Error(err)
		return
	}
	// Connections to other nodes end with their next command.
	r.onClients(actionKill, &clientFilter{Users: names, Node: r.Topology.Self})
	r.W.Int(int64(deleted))
}

// aclGetUser is ACL GETUSER username.
func (r *request) aclGetUser() {
	user := r.latestUsers().Find(string(r.Args[2]))
	if user == nil {
		r.W.Null()
		return
	}
	own, selectors := user.Rules()
	r.W.MapHeader(6)
	r.W.BulkString("flags")
	r.W.StringSet(user.Flags()...)
	r.W.BulkString("passwords")
	r.W.StringArray(user.Passwords()...)
	r.writeRules(&own)
	r.W.BulkString("selectors")
	r.W.ArrayHeader(len(selectors))
	for i := range selectors {
		r.W.MapHeader(3)
		r.writeRules(&selectors[i])
	}
}

func (r *request) writeRules(rules *access.Rules) {
	r.W.Strings("commands", rules.Commands, "keys", rules.Keys, "channels", rules.Channels)
}

// listUsers is ACL LIST and ACL USERS.
func (r *request) listUsers(describe func(*access.User) string) {
	all := r.latestUsers().All()
	r.W.ArrayHeader(len(all))
	for _, user := range all {
		r.W.BulkString(describe(user))
	}
}

func (r *request) aclWhoAmI() {
	r.W.BulkString(r.status.profile().user)
}

// aclCat answers ACL CAT [category] with all categories, or the supported commands of one.
func (r *request) aclCat() {
	if len(r.Args) == 2 {
		r.W.StringArray(access.Categories...)
		return
	}
	specs, ok := access.CategoryCommands(string(r.Args[2]))
	if !ok || len(r.Args) > 3 {
		r.Fail("Unknown category '" + control.Printable(r.Args[2]) + "'")
		return
	}
	names := make([]string, 0, len(specs))
	for _, spec := range specs {
		if spec.Refusal == "" {
			names = append(names, spec.FullName())
		}
	}
	r.W.StringArray(names...)
}

// aclGenPass answers ACL GENPASS [bits] with a random password in hexadecimal digits, four bits each.
func (r *request) aclGenPass() {
	const most = 4096
	bits := int64(256)
	if len(r.Args) > 2 {
		n, ok := syntax.ParseInt(r.Args[2])
		if !ok || len(r.Args) > 3 {
			r.Fail(control.NotInteger)
			return
		}
		bits = n
	}
	if bits <= 0 || bits > most {
		r.Fail("ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
		return
	}
	random := make([]byte, (bits+7)/8)
	_, _ = rand.Read(random) // never fails
	r.W.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
}

// aclDryRun answers ACL DRYRUN username command [argument ...]: OK if the user may run the command, and otherwise the
// reason, as a string. The command is not executed.
func (r *request) aclDryRun() {
	user := r.latestUsers().Find(string(r.Args[2]))
	if user == nil {
		r.Fail("User '" + control.Printable(r.Args[2]) + "' not found")
		return
	}
	args := r.Args[3:]
	if _, ok := command.Lookup(args[0]); !ok {
		r.Fail("Command '" + control.Printable(args[0]) + "' not found")
		return
	}
	spec, refusal := command.Resolve(args)
	if r.Failed(refusal) {
		return
	}
	if v := user.Check(spec, args); v.Reason != access.Allowed {
		r.W.BulkString(v.Explain(user))
		return
	}
	r.OK()
}
