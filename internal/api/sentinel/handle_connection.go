package sentinel

import (
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/resp"
)

const noAuthText = "NOAUTH Authentication required."

func (c *conn) users() *auth.Users {
	return c.server.auth.Users(c.server.config.Backend.Topology().Map)
}

// currentUser returns the latest version of the client's ACL user, by the same rules as on a Redis port. It returns nil
// if the client must authenticate first, if its user was deleted, or if protected mode rejects it as a remote client.
func (c *conn) currentUser() *access.User {
	users := c.users()
	user := users.Default()
	if c.user != nil {
		user = users.Current(c.user)
	} else if !user.NeedsNoPassword() {
		return nil
	}
	client := c.net.RemoteAddr().String()
	if user != nil && c.server.config.Protected && auth.IsRemote(client, c.server.config.Listener.Addr().String()) &&
		c.server.auth.DeniesRemote(user, client) {
		return nil
	}
	return user
}

// admitted reports whether the client may look up the master.
func (c *conn) admitted() bool { return !c.server.config.RequireAuth || c.currentUser() != nil }

// authenticate makes the client a user of the cluster, or writes the error and returns false.
func (c *conn) authenticate(name, password string) bool {
	user, err := c.server.auth.SignIn(c.server.ctx, c.users(), c.net.RemoteAddr().String(), name, []byte(password))
	if err != nil {
		c.w.Error("WRONGPASS " + err.Error())
		return false
	}
	c.user = user
	return true
}

// auth is AUTH [username] password.
func (c *conn) auth(args []string) {
	name := katakv.DefaultUser
	if len(args) == 2 {
		name = args[0]
	} else if c.users().Default().NeedsNoPassword() {
		c.fail("AUTH <password> called without any password configured for the default user. " +
			"Are you sure your configuration is correct?")
		return
	}
	if c.authenticate(name, args[len(args)-1]) {
		c.ok()
	}
}

// hello is HELLO [protover [AUTH username password] [SETNAME name]].
func (c *conn) hello(args []string) {
	protocol, name := c.w.Protocol(), c.name
	if len(args) > 0 {
		var err error
		if protocol, err = strconv.Atoi(args[0]); err != nil {
			c.fail("Protocol version is not an integer or out of range")
			return
		}
		args = args[1:]
	}
	if protocol != resp.Protocol2 && protocol != resp.Protocol3 {
		c.w.Error("NOPROTO unsupported protocol version")
		return
	}
	for len(args) > 0 {
		switch {
		case strings.EqualFold(args[0], "auth") && len(args) >= 3:
			if !c.authenticate(args[1], args[2]) {
				return
			}
			args = args[3:]
		case strings.EqualFold(args[0], "setname") && len(args) >= 2:
			name, args = args[1], args[2:]
		default:
			c.fail("Syntax error in HELLO option '%.128s'", args[0])
			return
		}
	}
	if !c.admitted() {
		c.w.Error(noAuthText)
		return
	}
	c.name = name
	c.w.SetProtocol(protocol)
	c.w.MapHeader(6)
	c.w.Strings("server", "redis", "version", c.server.config.RedisVersion, "proto")
	c.w.Int(int64(protocol))
	c.w.Strings("id")
	c.w.Int(c.id)
	c.w.Strings("mode", "sentinel", "modules")
	c.w.StringArray()
}

func (c *conn) whoAmI([]string) {
	if c.user == nil {
		c.w.Strings(katakv.DefaultUser)
	} else {
		c.w.Strings(c.user.Name())
	}
}

// ping answers PING [message]. A RESP2 subscriber gets an array in the shape of a message, as in Redis.
func (c *conn) ping(args []string) {
	switch {
	case c.onlySubscribes():
		c.w.StringArray("pong", strings.Join(args, ""))
	case len(args) == 0:
		c.w.SimpleString("PONG")
	default:
		c.w.Strings(args[0])
	}
}

func (c *conn) quit([]string) {
	c.ok()
	c.closing = true
}

// command is COMMAND, by which clients find the keys of commands. No command of this port has any, so none is listed.
func (c *conn) command(args []string) {
	switch {
	case len(args) > 0 && strings.EqualFold(args[0], "count"):
		c.w.Int(0)
	case len(args) > 0 && strings.EqualFold(args[0], "docs"):
		c.w.MapHeader(0)
	default:
		c.w.StringArray()
	}
}

func (c *conn) acknowledge([]string) { c.ok() }

func (c *conn) clientID([]string) { c.w.Int(c.id) }

func (c *conn) getName([]string) {
	if c.name == "" {
		c.w.Null()
	} else {
		c.w.Strings(c.name)
	}
}

func (c *conn) setName(args []string) {
	c.name = args[0]
	c.ok()
}
