// Package client is KataKV's Go client.
//
//	c, err := client.Open(ctx, client.Config{Addresses: []string{"10.0.0.1:7200", "10.0.0.2:7200"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//
//	err = c.Set(ctx, "user:101", []byte("Alice"))
//	value, err := c.Get(ctx, "user:101") // nil if the key is absent
//	hits, err := c.Incr(ctx, "hits")     // exact, even if nodes fail meanwhile
//
// Name the cluster ports of some nodes. The client learns the others, sends each command to the right node, and follows
// the cluster map when leaders change and nodes join or leave. Plain ports work as well, at the price of one more hop.
// A [Client] keeps a bounded number of connections to each node. Any number of goroutines may use it; under load, their
// quick commands share connections. Close it in the end.
//
// The read level and session are sent with each command, because the state of a connection would leak into the next
// call. A quick command waits at most 1 ms for a shared connection, so that one shard's election delays no other calls.
//
// # Outcomes
//
// A command that returns nil was applied. Every error matches exactly one of the two other outcomes:
//
//	errors.Is(err, client.ErrNotApplied) // nothing happened, and nothing will
//	errors.Is(err, client.ErrUnknown)    // it may have happened, or may still happen
//
// The client retries failed commands, at the right node and after growing pauses, until the context ends. That is safe
// for writes because each has a request id, and the cluster executes a request id once. So an outcome is unknown only
// if time runs out, or if a script answers with an error, before which it may have written. A batch or a command on
// several keys also returns [ErrUnknown] if only some of its writes were applied.
// [WithoutRequestID] turns request ids off. With [RequestID] a program chooses the id, and can send the same write
// again after a crash of its own. [Error] has the details: attempts, causes, the id.
//
// # Compare and set
//
// [Commands.GetRecord] returns a value with its revision. [Commands.SetIf] and [Commands.DeleteIf] take effect only if
// the record still has that revision, or if the key is absent, or present:
//
//	record, err := c.GetRecord(ctx, "cart")
//	change, err := c.SetIf(ctx, "cart", edit(record.Value), client.IfRevision(record.Revision))
//	if !change.Applied { ... } // another client has written the key
//
// # Ranges
//
// [Commands.Range] iterates over keys in order, and [Commands.DeleteRange] deletes them. Give related keys one hash
// tag: their range is then cheap to read, and its deletion is atomic.
//
//	for entry, err := range c.Range(ctx, client.Prefix("{user1}:order:").Reverse().Limit(10)) { ... }
//
// # Hashes, lists, sets and sorted sets
//
// Methods have the names of the commands: [Commands.HSet], [Commands.LPush], [Commands.SAdd], [Commands.ZAdd] and so
// on. Names of fields and members are strings, values and elements are bytes; all may be empty or contain any bytes.
// Absent things are returned as nil or empty, without an error. [Commands.HScan], [Commands.SScan] and [Commands.ZScan]
// read collections of any size in pages.
//
//	_, err = c.HSet(ctx, "user:101", "name", []byte("Alice"))
//	_, err = c.RPush(ctx, "jobs", job)
//	key, job, err := c.BLPop(ctx, time.Minute, "jobs") // waits for an element
//
// [Commands.BLPop], [Commands.BRPop], [Commands.BLMove], [Commands.XRead] and [Commands.XReadGroup] wait until their
// own timeout, whatever other timeouts are set, and even if the leader changes.
//
// # Streams
//
// [Commands.XAdd] adds an entry to a stream. [Commands.XRange] reads entries, and [Commands.XRead] waits for new ones.
// A consumer group shares the entries among workers, and gives each entry to another worker if the first one fails:
//
//	id, err := c.XAdd(ctx, "orders", client.Field{Name: "item", Value: []byte("tea")})
//	_, err = c.XGroupCreate(ctx, "orders", "packing", "0")
//	worker := client.Consumer{Group: "packing", Name: "worker-1"}
//	entries, err := c.XReadGroup(ctx, "orders", worker, 10, time.Minute)
//	_, err = c.XAck(ctx, "orders", "packing", entries[0].ID) // once the work is done
//	entries, next, err := c.XAutoClaim(ctx, "orders", worker, time.Hour, "0", 10) // what others have left
//
// # Keys that expire
//
// Options set the expiry of keys that are written. [Commands.Expire] and [Commands.Persist] change it, and a [Record]
// contains it:
//
//	cache := c.With(client.ExpireIn(time.Hour))
//	err = cache.Set(ctx, "page:7", html)
//
// Times are those of the cluster's clock. A retry does not prolong the life of a key.
//
// # Transactions and databases
//
// [Commands.Transact] executes a [Batch] atomically, on condition that given records are unchanged or have given
// values. A failed command rolls all back. Any keys of one [Database] may be combined.
// [Commands.Keys] lists the keys of a database, and [Commands.Count] counts them.
//
// # Ranges, watches and locks
//
// [Commands.Range] lists keys in order. [Commands.Watch] returns the present records of a range and then their changes,
// through failures of nodes. Package [github.com/katakv/katakv/client/lock] has locks and elections.
//
// # How fresh a read is
//
// By default reads reflect every write acknowledged before. If older values will do, say so in an option, for some
// commands or in the [Config] for all; then any replica may answer:
//
//	c.With(client.StrongReplica()).Get(ctx, key)      // just as fresh
//	c.With(client.Bounded(time.Second)).Get(ctx, key) // at most a second old
//	c.With(client.Eventual()).Get(ctx, key)           // some state of the past
//
// [Tell] reports which node served a read, the applied index of its replica, and how old the answer may be.
//
// A [Session] reads its own writes and never sees a key go back, without strong reads. It is a value, not a connection;
// its token carries it to other processes:
//
//	s := c.NewSession()
//	err = s.Set(ctx, "cart", value)
//	token := s.Token()
//	...
//	s, err := c.ParseSession(token) // elsewhere
//	value, err := s.Get(ctx, "cart")
//
// # TLS and users
//
// [Config] has the settings for TLS and the user to authenticate as:
//
//	pool := x509.NewCertPool()
//	pool.AppendCertsFromPEM(authority) // ca.crt of the cluster
//	client.Config{Addresses: addresses, TLS: &tls.Config{RootCAs: pool}, User: "shop", Password: password}
//
// An untrusted certificate, a wrong password or a missing permission is returned as an error at once, without retries.
//
// # Many commands
//
// [Commands.MGet], [Commands.MSet], [Commands.Delete] and [Commands.Exists] take many keys. A [Batch] holds any
// commands and executes them in few exchanges, with all nodes in parallel. [Commands.Do] executes commands for which
// the client has no method.
//
// # Failure detection
//
// A node that hangs keeps its connections open, so only time reveals it. The client checks the nodes and fetches the
// map in the background. So it avoids such a node however short the deadlines of its calls are, and follows the cluster
// while it is idle.
//
//   - A node is suspect once a connection has failed, or after 250 ms in which it has answered none of its requests. A
//     probe then checks it, and any answer clears the suspicion. Real calls are not used for that, since some would
//     fail for as long as the node hangs.
//   - Where several nodes will do, calls prefer healthy ones, then those that report cluster_state:fail.
//   - A call for a suspect leader waits unsent for the probe or a new leader, and refreshes the map every 50 ms. So its
//     write is not left in doubt. After a failed probe the call is sent anyway.
//   - Calls that were sent before the suspicion wait for their deadline or [Config].AttemptTimeout. Ending attempts at
//     a fraction of the deadline would abort slow commands that were about to succeed.
//   - A request for the map goes to a further node every 25 ms, until one answers.
//   - A monitor probes all nodes and fetches the map once a second, or every 20 ms times the number of slot ranges if
//     that is longer. So even an idle client keeps a connection to each node and sends it small requests, which can add
//     up with many thousand clients. A node is drained for 2 s before its removal, so the client learns the successors
//     in time.
//
// # One connection
//
// [Conn] is a single connection to one address, for tools that control themselves what is sent when; `katakv load` and
// `katakv bench` use it. It works with any server of the Redis protocol, and retries nothing. An error reply is
// returned as a [*ReplyError], and the connection stays usable. Any other error is a [*ConnError] and closes the
// connection, since replies could no longer be matched to commands. [OutcomeOf] returns from either error whether a
// write may have taken effect.
//
// # Concurrency
//
// A [Client] and a [Session] may be used from any goroutine; so may [Commands], unless they have the option [Tell]. A
// [Batch] and its results belong to one goroutine at a time, and so does a [Conn], except for [Conn.Close]. [Value],
// errors and options are plain data.
//
//	goroutine         started by              receives               ends
//	batch of a node   a call to several nodes the node's replies     before the call returns
//	sharing.run       calls under load        replies of many calls  when no call waits
//	Client.monitor    Open                    nothing                with Close
//	probe, refresh    the monitor, or a call  the node's replies     at their timeout, or with Close
//
// A watch runs on the goroutine of its loop.
//
// Locks: Client.mu is taken before node.mu; health.mu, Session.mu, requestIDs.mu and lockedRand.mu are never held with
// another lock.
package client
