package command

// writeEvidence says which reply to a command proves that it has modified its key.
var writeEvidence = ByCommand(map[string]string{
	"success": "append decr decrby getset hincrby hincrbyfloat hmset hset incr incrby incrbyfloat lpush lset mset " +
		"psetex rpush setex zincrby",
	"ok": "set",
	"positive": "expire expireat hdel hsetnx linsert lpushx lrem persist pexpire pexpireat pfadd rpushx sadd " +
		"sdiffstore setnx sinterstore srem sunionstore xdel xtrim zadd zdiffstore zinterstore zrangestore zrem " +
		"zremrangebylex zremrangebyrank zremrangebyscore zunionstore",
	"count":   "del unlink",
	"element": "getdel lpop rpop spop xadd zpopmax zpopmin",
})

// Modified reports whether a reply proves that the operation has modified its i-th key. If it returns false, the key
// may or may not have changed.
func (op *Operation) Modified(i int, reply *Reply) bool {
	if reply.Kind == ReplyError || i > 0 && op.Spec.Join == JoinNone { // further keys are sources
		return false
	}
	switch writeEvidence[op.Spec.FullName()] {
	case "success":
		return true
	case "ok":
		return reply.Kind == ReplyOK
	case "positive":
		return reply.Kind == ReplyInt && reply.Int > 0
	case "count":
		return reply.Int == int64(op.NumKeys())
	case "element":
		return reply.Kind == ReplyBulk || len(reply.Array) > 0
	}
	return false
}
