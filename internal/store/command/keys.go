package command

var _ = register(&Spec{
	Name: "type", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupKeyspace, Since: "1.0.0",
	Complexity: "O(1)", Exec: func(tx Tx, args [][]byte) Reply { return StatusReply(tx.Find(args[1]).Type.String()) },
	Summary: "Returns what kind of value a key holds, or none",
})

var _ = register(&Spec{
	Name: "wait", Syntax: "numreplicas timeout", Arity: 3, Flags: SpecStale, Group: GroupKeyspace,
	Since: "3.0.0", Complexity: "O(1)",
	Summary: "Returns at once how many other replicas hold every write acknowledged so far",
})

var _ = register(&Spec{
	Name: "del", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: SpecWrite,
	Group: GroupKeyspace, Since: "1.0.0", Complexity: "O(N) for N keys", Join: JoinSum, Exec: del,
	Summary: "Deletes keys and returns how many existed",
})

var _ = register(&Spec{
	Name: "unlink", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1, Flags: SpecWrite | SpecFast,
	Group: GroupKeyspace, Since: "4.0.0", Complexity: "O(N) for N keys", Join: JoinSum, Exec: del,
	Summary: "Deletes keys, as DEL does",
})

func del(tx Tx, args [][]byte) Reply {
	n := int64(0)
	for _, key := range args[1:] {
		if tx.Exists(key) { // a key that is named again is gone by then
			tx.Delete(key)
			notifyDeleted(tx, key)
			n++
		}
	}
	return IntReply(n)
}

var _ = register(&Spec{
	Name: "exists", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: SpecReadOnly | SpecFast, Group: GroupKeyspace, Since: "1.0.0", Complexity: "O(N) for N keys",
	Join: JoinSum, Exec: exists,
	Summary: "Returns how many of the keys exist, counting repeats",
})

var _ = register(&Spec{
	Name: "touch", Syntax: "key [key ...]", Arity: -2, FirstKey: 1, LastKey: -1, Step: 1,
	Flags: SpecReadOnly | SpecFast, Group: GroupKeyspace, Since: "3.2.1", Complexity: "O(N) for N keys",
	Join: JoinSum, Exec: exists,
	Summary: "Returns how many of the keys exist, as EXISTS does",
})

func exists(tx Tx, args [][]byte) Reply {
	n := int64(0)
	for _, key := range args[1:] {
		if tx.Find(key).Found() {
			n++
		}
	}
	return IntReply(n)
}
