package config

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/katakv/katakv/cmd/katakv/redisconf"
	"github.com/katakv/katakv/internal/store/datadir"
)

// redisImage is the value of ImageVariable in the image that replaces Redis's.
const redisImage = "redis"

// IsRedisImage reports whether the environment is that of the image that replaces Redis's.
func IsRedisImage(lookup func(string) (string, bool)) bool {
	image, _ := lookup(EnvName(ImageVariable))
	return image == redisImage
}

// LoadRedis is [Values.Load] for `katakv redis-server`: the directives in redis supply the defaults. It also reads the
// password file. KataKV's variables and file take precedence over the directives, so it may modify redis.
func (vs *Values) LoadRedis(redis *redisconf.Config, file string, lookup func(string) (string, bool)) (Config, error) {
	vs.config.Redis = redis
	c, err := vs.Load(file, lookup)
	if err == nil {
		err = errors.Join(c.ReadPasswordFile(), c.ReadSecretFile())
	}
	// In this mode all users come from redis.Accounts, so KataKV's password setting must be applied there.
	redis.Accounts.OverridePassword, c.Password = c.Password, ""
	return c, err
}

// applyRedis makes the node a single node for `katakv redis-server`, and derives its data directory, logging and ports
// from Redis's directives. given reports whether the operator has set one of KataKV's own settings, which then takes
// precedence.
func (c *Config) applyRedis(given func(name string) bool, lookup func(string) (string, bool)) error {
	redis := c.Redis
	c.Single, c.InRedisImage = true, IsRedisImage(lookup)
	if (c.InRedisImage || c.InsecureListen) && !redis.Given("protected-mode") {
		redis.ProtectedMode = false
	}
	if !given("log-level") {
		c.LogLevel = redis.LogLevel
	}
	if !given("log-format") && redis.LogJSON {
		c.LogFormat = "json"
	}
	// The other ports would bypass bind, tls-port and the permissions of a Unix socket, so none is open by default.
	for name, address := range map[string]*string{
		"peer": &c.Listen.Peer, "cluster": &c.Listen.Cluster, "plain": &c.Listen.Plain, "http": &c.Listen.HTTP,
	} {
		if !given(name + "-listen") {
			*address = ""
		}
	}
	c.chooseData()
	// An advertised peer address is useless unless other machines can reach the peer port.
	if c.Advertise.Peer != "" && !isLoopbackAddress(c.Advertise.Peer) {
		c.Listen.Peer = cmp.Or(c.Listen.Peer, allInterfaces.Peer)
	}
	return cmp.Or(c.applyPeerList(given), c.checkRedis(given), c.checkSingleData())
}

// checkRedis rejects configurations that `katakv redis-server` cannot run. That command takes the cluster's users from
// the directives, so it accepts no other source of users. It joins a cluster only through a peer list. A member
// of a larger cluster must have a peer port, and clients need at least one listener.
func (c *Config) checkRedis(given func(name string) bool) error {
	for _, name := range []string{"initial-password-file", "reset-password-file", "watch-password-file"} {
		if given(name) {
			return invalid(name, "redis-server takes its users from the configuration: use requirepass")
		}
	}
	id, m, err := datadir.Peek(c.Data) // the node reports an error when it opens the directory
	if given("join") && err == nil && id.Empty() {
		return invalid("join", "give all nodes the same list and secret instead, such as "+
			"KATAKV_PEERS=redis-1,redis-2,redis-3 and KATAKV_CLUSTER_SECRET")
	}
	if m != nil && len(m.Nodes) > 1 && c.Listen.Peer == "" {
		return fmt.Errorf("data directory %s belongs to a cluster of %d nodes, so it needs a peer port: set "+
			"KATAKV_PEERS and KATAKV_CLUSTER_SECRET again, or run 'katakv serve --single --data %[1]s' if the node "+
			"has run that way. To return to one node, then run 'katakv shrink'", c.Data, len(m.Nodes))
	}
	if len(c.PlainEndpoints()) == 0 {
		return errors.New("the configuration opens no listener: set port, tls-port or unixsocket")
	}
	return nil
}
