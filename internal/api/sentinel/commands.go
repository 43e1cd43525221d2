package sentinel

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/resp"
)

// handler is one row of the command table.
type handler struct {
	// minArgs and maxArgs bound the arguments after the name of the command or subcommand, which run receives.
	minArgs, maxArgs int
	flags            flags
	run              func(c *conn, args []string)
}

type flags uint8

const (
	noAuth          flags = 1 << iota // allowed before authentication
	whileSubscribed                   // allowed for RESP2 subscribers
	privileged                        // needs a user with permission even without Config.RequireAuth
	diagnostic                        // answered while the sentinel abstains
)

// containers are the commands that have subcommands.
var containers = map[string]bool{"sentinel": true, "client": true, "acl": true}

var handlers = map[string]handler{
	"auth":       {1, 2, noAuth, (*conn).auth},
	"hello":      {0, maxArgs, noAuth, (*conn).hello},
	"quit":       {0, maxArgs, noAuth | whileSubscribed, (*conn).quit},
	"ping":       {0, 1, whileSubscribed, (*conn).ping},
	"info":       {0, maxArgs, diagnostic, (*conn).info},
	"role":       {0, 0, diagnostic, (*conn).role},
	"command":    {0, maxArgs, 0, (*conn).command},
	"acl|whoami": {0, 0, 0, (*conn).whoAmI},

	"client|id":      {0, 0, 0, (*conn).clientID},
	"client|getname": {0, 0, 0, (*conn).getName},
	"client|setname": {1, 1, 0, (*conn).setName},
	// Clients send these in their handshake. They have no effect on a port without keys.
	"client|setinfo":  {2, 2, 0, (*conn).acknowledge},
	"client|tracking": {1, maxArgs, 0, (*conn).acknowledge},
	"client|no-evict": {1, 1, 0, (*conn).acknowledge},
	"client|no-touch": {1, 1, 0, (*conn).acknowledge},

	"subscribe":    {1, maxArgs, whileSubscribed, (*conn).subscribe},
	"psubscribe":   {1, maxArgs, whileSubscribed, (*conn).psubscribe},
	"unsubscribe":  {0, maxArgs, whileSubscribed, (*conn).unsubscribe},
	"punsubscribe": {0, maxArgs, whileSubscribed, (*conn).punsubscribe},

	"sentinel|get-master-addr-by-name": {1, 1, 0, (*conn).masterAddress},
	"sentinel|master":                  {1, 1, 0, (*conn).master},
	"sentinel|masters":                 {0, 0, 0, (*conn).masters},
	"sentinel|replicas":                {1, 1, 0, (*conn).replicas},
	"sentinel|slaves":                  {1, 1, 0, (*conn).replicas},
	"sentinel|sentinels":               {1, 1, 0, (*conn).sentinels},
	"sentinel|myid":                    {0, 0, diagnostic, (*conn).myID},
	"sentinel|ckquorum":                {1, 1, diagnostic, (*conn).checkQuorum},
	"sentinel|failover":                {1, 1, privileged, (*conn).failover},
	"sentinel|reset":                   {1, 1, 0, (*conn).reset},
	"sentinel|flushconfig":             {0, 0, 0, (*conn).acknowledge}, // the cluster map is always on disk
	"sentinel|help":                    {0, 0, 0, (*conn).help},
	"sentinel|monitor":                 {0, maxArgs, 0, (*conn).refuseConfiguration},
	"sentinel|remove":                  {0, maxArgs, 0, (*conn).refuseConfiguration},
	"sentinel|set":                     {0, maxArgs, 0, (*conn).refuseConfiguration},
	"sentinel|config":                  {0, maxArgs, 0, (*conn).refuseConfiguration},
}

// execute checks and runs one command of a Sentinel client, and writes the reply. Errors are worded as in Redis,
// because clients match them. While this sentinel abstains (its node is isolated, or its cluster is a standby), any but
// a diagnostic command closes the connection, so that the client tries the next sentinel.
func (c *conn) execute(words []string) {
	first := strings.ToLower(words[0])
	name, args := first, words[1:]
	if containers[first] && len(args) > 0 {
		name, args = first+"|"+strings.ToLower(args[0]), args[1:]
	}
	h, known := handlers[name]
	c.handshake.observe(words) // recognizes StackExchange.Redis, which gets its own reply to SENTINEL REPLICAS
	switch {
	case h.flags&diagnostic == 0 && c.server.view().abstains():
		c.closing = true // Lettuce stays with a sentinel that has answered HELLO, AUTH or PING
	case !known && name != first:
		c.fail("unknown subcommand '%.128s'. Try %s HELP.", words[1], strings.ToUpper(first))
	case !known && !containers[first], strings.Contains(first, "|"):
		var quoted strings.Builder
		for _, arg := range args {
			fmt.Fprintf(&quoted, "'%s' ", arg)
		}
		c.fail("unknown command '%.128s', with args beginning with: %.128s", words[0], quoted.String())
	case !known || len(args) < h.minArgs || len(args) > h.maxArgs:
		c.fail("wrong number of arguments for '%s' command", name)
	case h.flags&noAuth == 0 && !c.admitted():
		c.w.Error(noAuthText)
	case first == "sentinel" && !c.authorize(name, h): // authorize has written the error
	case h.flags&whileSubscribed == 0 && c.onlySubscribes():
		c.fail("Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "+
			"are allowed in this context", name)
	default:
		h.run(c, args)
	}
}

// authorize checks the ACL rules for a subcommand of SENTINEL. If they deny it, it writes the error and returns false.
func (c *conn) authorize(name string, h handler) bool {
	if !c.server.config.RequireAuth && h.flags&privileged == 0 {
		return true
	}
	user := c.currentUser()
	if user == nil {
		c.w.Error(noAuthText)
		return false
	}
	decision := user.CheckSentinel(name)
	if decision.Reason != access.Allowed {
		c.w.Error("NOPERM " + decision.Explain(user))
	}
	return decision.Reason == access.Allowed
}

// onlySubscribes reports whether the connection is in RESP2's subscriber mode, where replies could be mistaken for
// messages.
func (c *conn) onlySubscribes() bool { return c.subscribed.Load() && c.w.Protocol() == resp.Protocol2 }
