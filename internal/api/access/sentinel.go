package access

import (
	"slices"
	"strings"
)

// SENTINEL is not in the command table, because the data ports do not serve it. Its rules are evaluated by name.

// sentinelSubcommands are those of Redis Sentinel, so that its rules can be used unchanged.
var sentinelSubcommands = []string{
	"ckquorum", "config", "debug", "failover", "flushconfig", "get-master-addr-by-name", "help", "info-cache",
	"is-master-down-by-addr", "master", "masters", "monitor", "myid", "pending-scripts", "remove", "replicas",
	"reset", "sentinels", "set", "simulate-failure", "slaves",
}

// isSentinel reports whether a lower-case name is "sentinel" or one of its subcommands.
func isSentinel(name string) bool {
	container, sub, divided := strings.Cut(name, "|")
	return container == "sentinel" && (!divided || slices.Contains(sentinelSubcommands, sub))
}

// CheckSentinel decides whether the user's ACL rules allow a subcommand of SENTINEL, given in lower case, as in
// "sentinel|master". [User.Check] cannot do that, because SENTINEL is not in the command table.
func (u *User) CheckSentinel(name string) Decision {
	for i := range u.selectors {
		if u.selectors[i].commands.allowsSentinel(name) {
			return Decision{}
		}
	}
	return Decision{Reason: DeniedCommand, Object: name}
}

// allowsSentinel reports whether the ACL rules allow a SENTINEL subcommand. It has no bit in the bitmap, so the rules
// are searched by name. The last rule that names the subcommand, SENTINEL, or one of its categories in Redis decides.
// Without one, the initial +@all or -@all does.
func (c *commands) allowsSentinel(name string) bool {
	covering := []string{name, "sentinel", "@admin", "@slow", "@dangerous"}
	for _, rule := range slices.Backward(c.rules) {
		if slices.Contains(covering, rule[1:]) {
			return rule[0] == '+'
		}
	}
	return c.base
}
