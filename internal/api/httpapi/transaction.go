package httpapi

import (
	"net/http"
	"net/url"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// maxTransactionBytes bounds the body of a transaction. The body is in memory as JSON and decoded: together no more
// than the largest value.
const maxTransactionBytes = katakv.MaxValueBytes / 2

var errLargeTransaction = katakv.Errorf(katakv.CodeTooLarge,
	"the transaction exceeds %d MiB of JSON: "+
		"write large values with separate PUT requests", maxTransactionBytes>>20)

// transact answers POST /v1/kv: it executes the operations in the JSON body as one transaction, if the body's
// conditions hold, and responds with a result for each operation. If one fails, all are rolled back.
func (x *exchange) transact() *Problem {
	idempotent, err := x.transactionOptions()
	if err != nil {
		return problemOf(err)
	}
	held := x.api.newShare()
	defer held.release()
	body, problem := x.readBody(maxTransactionBytes, &held)
	if problem != nil {
		if problem.Status == http.StatusRequestEntityTooLarge {
			problem = problemOf(errLargeTransaction)
		}
		return problem
	}
	problem = x.holdParsed(body, &held)
	if problem != nil {
		return problem
	}
	t, steps, err := parseTransaction(body)
	if err != nil {
		return problemOf(err)
	}
	// During an upgrade, transactions go on working as on the older nodes, which cannot roll back.
	t.DB, t.RollsBack = x.database, x.topology.Map.FeatureLevel >= feature.Rollbacks
	problem = x.checkTransaction(t)
	if problem != nil {
		return problem
	}
	op, _ := t.Operation()
	if op.Writes() {
		op.Idempotent = idempotent
	}
	reply, problem := x.executeHeld(op, &held)
	if problem == nil {
		problem = failureOf(t, reply, op.Writes())
	}
	if problem != nil {
		return problem
	}
	x.writeResults(steps, reply.Array, &held)
	return nil
}

// The parser holds parsedCopies of a body, parsedStepBytes for each operation or condition, and parsedArgBytes for each
// argument of a command.
const parsedCopies, parsedStepBytes, parsedArgBytes = 3, 400, 100

// unpackedStepBytes is for the call that an operation becomes before the node reserves its memory.
const unpackedStepBytes = 500

// holdParsed reserves the memory for parsing the body of a transaction. It refuses one that could never run.
func (x *exchange) holdParsed(body []byte, held *share) *Problem {
	steps, args := countSteps(body)
	parsed := parsedCopies*len(body) + steps*parsedStepBytes + args*parsedArgBytes
	needed := parsed + command.TransactionBytes(steps, len(body))
	err := command.CheckMemory("transaction", needed, x.api.config.Memory.Attainable())
	if err != nil {
		return problemOf(err)
	}
	if !held.holdInput(x.r.Context(), parsed+min(steps*unpackedStepBytes, held.input.Limit())) {
		return problemOf(errNoMemory)
	}
	return nil
}

// countSteps returns the number of operations and conditions in the body of a transaction, without parsing it: the
// commas between them are at the second level of nesting. args counts the commas in the arrays of the verb "run", two
// levels deeper. The parser reports any errors.
func countSteps(body []byte) (steps, args int) {
	const stepDepth, argDepth = 2, 4
	steps, depth, inString, inArray := 1, 0, false, false
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{', c == '[':
			depth++
			if depth == argDepth {
				inArray = c == '['
			}
		case c == '}', c == ']':
			depth--
		case c == ',' && depth <= stepDepth:
			steps++
		case c == ',' && depth == argDepth && inArray:
			args++
		}
	}
	return steps, args
}

// executeHeld executes a transaction, and reserves the memory of its reply.
func (x *exchange) executeHeld(op command.Operation, held *share) (*command.Reply, *Problem) {
	execute := func() *command.Reply { return x.executeAndDescribe(op) }
	if !op.Writes() {
		return held.holdRead(x.r.Context(), execute)
	}
	// The results of a write cannot be dropped. So none begins while earlier ones exceed the budget.
	if op.ReturnsValues() {
		err := x.api.config.Memory.Replies.AwaitCapacity(x.r.Context(), held.patience)
		if err != nil {
			return nil, problemOf(errNoMemory)
		}
	}
	reply := execute()
	held.keepReply(reply)
	return reply, nil
}

// transactionOptions returns the request id of a transaction. It refuses parameters and headers that have no meaning
// for one.
func (x *exchange) transactionOptions() (*command.Idempotent, *katakv.Error) {
	values, _ := url.ParseQuery(x.r.URL.RawQuery)
	delete(values, paramConsistency)
	delete(values, paramDatabase)
	for name := range values {
		return nil, katakv.Errorf(katakv.CodeInvalid,
			"a transaction takes no parameter %q: use %s and %s", name, paramDatabase, paramConsistency)
	}
	for _, name := range []string{"If-Match", "If-None-Match", "If-Unmodified-Since"} {
		if x.r.Header.Get(name) != "" {
			return nil, katakv.Errorf(katakv.CodeInvalid,
				`%s is about one key: write the conditions of a transaction into its body, under "if"`, name)
		}
	}
	return requestIDOf(x.r.Header)
}

// checkTransaction returns an error unless the user's current permissions, the size limits and the cluster's feature
// level allow all commands and conditions of a transaction.
func (x *exchange) checkTransaction(t *txn.Transaction) *Problem {
	if err := x.refreshUser(); err != nil {
		return problemOf(err)
	}
	if v := x.user.CheckTransaction(t); v.Reason != access.Allowed {
		return problemOf(v.Error(x.user))
	}
	limits, level := x.limits(), x.topology.Map.FeatureLevel
	for i := range t.Commands {
		op := &t.Commands[i]
		err := limits.Check(op)
		if err == nil && op.FeatureLevel() > level {
			err = command.FeatureLevelError("this", op.FeatureLevel(), level)
		}
		if err != nil {
			return operationProblem(t, i+1, err)
		}
	}
	for _, w := range t.Watched {
		if err := limits.CheckKey(w.Key); err != nil {
			return problemOf(err)
		}
		if w.Predicate != "" && !t.RollsBack {
			return problemOf(command.FeatureLevelError("this condition", feature.Rollbacks, level))
		}
	}
	return nil
}

// writeResults responds to a transaction with the results of all operations, in order.
func (x *exchange) writeResults(steps []step, replies []command.Reply, held *share) {
	h := x.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	x.w.WriteHeader(http.StatusOK)
	out := x.newWriter(held)
	_, _ = out.WriteString(`{"results":[` + "\n")
	for i := range steps {
		NoteRefusal(x.w, replies[i].Err)
		steps[i].write(out, &replies[i])
		if i < len(steps)-1 {
			_ = out.WriteByte(',')
		}
		_ = out.WriteByte('\n')
	}
	_, _ = out.WriteString("]}\n")
	_ = out.Flush() // a client that left is its own concern
}
