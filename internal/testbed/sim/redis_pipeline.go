package sim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	stages "github.com/katakv/katakv/internal/node/pipeline"
)

// redisPipeline is what a Redis client sends without waiting. Each write appends a token that no other one uses,
// and each message is such a token. So the final values and the published messages show which of them took effect.
type redisPipeline struct {
	client   int
	sent     time.Duration
	commands []redisCommand
	// answered is how many commands have their replies. interrupted is set once one of those stands for a failed write.
	answered    int
	interrupted bool
	// seen has the tokens that reads have returned.
	seen []string

	closing closing
	waited  stopwatch
	// mustRun is set if the client has closed, and the server has had no reason to drop a command.
	mustRun bool
}

// redisCommand is a command, the test of its reply unless that is an error, and the reply once it has one.
type redisCommand struct {
	args   []string
	accept func(resp.Value) error
	reply  *resp.Value
	// appends and messages take effect together, if the command does.
	appends  []appendedToken
	messages []string
	// watch is the position of the WATCH on which an EXEC depends, plus one; zero: it has none.
	watch int
}

type appendedToken struct{ key, token string }

func (c *redisCommand) failed() bool { return c.reply != nil && c.reply.Kind == resp.KindError }

func (c *redisCommand) succeeded() bool {
	return c.reply != nil && !c.failed() && c.reply.Kind != resp.KindNull
}

// failedWith reports whether the reply is an error with one of the codes.
func (c *redisCommand) failedWith(codes ...string) bool {
	if !c.failed() {
		return false
	}
	code, _, _ := strings.Cut(string(c.reply.Bytes), " ")
	return slices.Contains(codes, code)
}

// interrupts reports whether the reply is an error after which no later write of the pipeline may take effect.
func (c *redisCommand) interrupts() bool {
	return c.failedWith("TRYAGAIN", "CLUSTERDOWN", "LOADING", "BUSY", "UNKNOWN", "INTERNAL")
}

func (p *redisPipeline) add(accept func(resp.Value) error, args ...string) *redisCommand {
	p.commands = append(p.commands, redisCommand{args: args, accept: accept})
	return &p.commands[len(p.commands)-1]
}

func isKind(kinds ...resp.Kind) func(resp.Value) error {
	return func(v resp.Value) error {
		if !slices.Contains(kinds, v.Kind) {
			return fmt.Errorf("want a reply of kind %v", kinds)
		}
		return nil
	}
}

func isText(text string) func(resp.Value) error {
	return func(v resp.Value) error {
		if string(v.Bytes) != text {
			return fmt.Errorf("want %.20q", text)
		}
		return nil
	}
}

func (c *redisClient) token() string {
	c.all.tokens++
	return strconv.Itoa(c.all.tokens)
}

// drawPipeline returns a pipeline. Some are longer than one read of the server.
func (c *redisClient) drawPipeline() *redisPipeline {
	p := &redisPipeline{client: c.number, sent: c.cluster.Now()}
	length, padding := 1+c.rng.IntN(pick(c.rng, 1, 6, 20)), 0
	if chance(c.rng, 0.15) {
		length, padding = 60, 1200
	}
	for range length {
		key := pick(c.rng, c.keys...)
		switch draw := c.rng.IntN(100); {
		case draw < 35:
			c.addAppend(p, key)
		case draw < 50:
			p.add(c.acceptValue(p, key), "GET", key)
		case draw < 58:
			token := c.token()
			p.add(isKind(resp.KindInt), "PUBLISH", "news", token).messages = []string{token}
		case draw < 70:
			c.addTransaction(p)
		case draw < 78: // it ends a batch
			p.add(isKind(resp.KindArray), "TIME")
		case draw < 79:
			c.addPause(p)
		default:
			text := c.token() + strings.Repeat(".", padding)
			p.add(isText(text), "ECHO", text)
		}
	}
	return p
}

func (c *redisClient) addAppend(p *redisPipeline, key string) {
	token := c.token()
	p.add(isKind(resp.KindInt), "APPEND", key, token+" ").appends = []appendedToken{{key, token}}
}

// addTransaction adds MULTI ... EXEC with writes or a message. Only a key that exists is watched, because the server
// watches an absent one with the real clock.
func (c *redisClient) addTransaction(p *redisPipeline) {
	exec := redisCommand{args: []string{"EXEC"}, accept: isKind(resp.KindArray)}
	watched := pick(c.rng, c.keys...)
	if len(c.acknowledged[watched]) > 0 && chance(c.rng, 0.6) {
		p.add(isText("OK"), "WATCH", watched)
		exec.watch, exec.accept = len(p.commands), isKind(resp.KindArray, resp.KindNull)
	}
	p.add(isText("OK"), "MULTI")
	for range c.rng.IntN(3) {
		a := appendedToken{pick(c.rng, c.keys...), c.token()}
		p.add(isText("QUEUED"), "APPEND", a.key, a.token+" ")
		exec.appends = append(exec.appends, a)
	}
	if len(exec.appends) == 0 || chance(c.rng, 0.3) {
		exec.messages = []string{c.token()}
		p.add(isText("QUEUED"), "PUBLISH", "news", exec.messages[0])
	} else if chance(c.rng, 0.3) { // with a request id, several slots need the coordinator even on a lone node
		exec.args = []string{"KATA", "ONCE", "session-" + c.token(), "EXEC"}
	}
	p.commands = append(p.commands, exec)
}

func (c *redisClient) addPause(p *redisPipeline) {
	millis, port := 1+c.rng.IntN(200), c.socket.port
	p.add(func(v resp.Value) error {
		port.pausedUntil = max(port.pausedUntil, p.sent+time.Duration(millis)*time.Millisecond)
		return isText("OK")(v)
	}, "CLIENT", "PAUSE", strconv.Itoa(millis), pick(c.rng, "WRITE", "ALL"))
}

// acceptValue returns the test of a GET: it sees the acknowledged writes before it, and none of those after it.
func (c *redisClient) acceptValue(p *redisPipeline, key string) func(resp.Value) error {
	position := len(p.commands)
	return func(v resp.Value) error {
		tokens := strings.Fields(string(v.Bytes))
		for _, token := range c.acknowledged[key] {
			if !slices.Contains(tokens, token) {
				return fmt.Errorf("the acknowledged %s is missing", token)
			}
		}
		for _, later := range p.commands[position:] {
			for _, a := range later.appends {
				if slices.Contains(tokens, a.token) {
					return fmt.Errorf("%s was sent later", a.token)
				}
			}
		}
		p.seen = append(p.seen, tokens...)
		return isKind(resp.KindBulk, resp.KindNull)(v)
	}
}

// checkReply checks the next reply of the pipeline under way.
func (c *redisClient) checkReply(reply resp.Value) error {
	p := c.pipeline
	command := &p.commands[p.answered]
	p.answered++
	command.reply = &reply
	if c.cluster.trace.hasLog() {
		c.cluster.logf("c%d: %.20q: %.80v", c.number, command.args, string(reply.Bytes))
	}
	switch {
	case command.failed() && string(reply.Bytes) == stages.ErrSkipped.Error() && !p.interrupted:
		return fmt.Errorf("%.20q is refused, although no write of its pipeline has failed", command.args)
	case command.failed():
		p.interrupted = p.interrupted || command.interrupts() || command.failedWith("READONLY", "MISCONF")
		return nil
	}
	err := command.accept(reply)
	if err != nil {
		return fmt.Errorf("%.20q got the %v %.200q: %w", command.args, reply.Kind, reply.Bytes, err)
	}
	if reply.Kind != resp.KindNull {
		for _, a := range command.appends {
			c.acknowledged[a.key] = append(c.acknowledged[a.key], a.token)
		}
	}
	return nil
}

// checkEffects compares the replies with the tokens that have taken effect in the end.
func (p *redisPipeline) checkEffects(applied map[string]bool) error {
	for _, token := range p.seen {
		if !applied[token] {
			return fmt.Errorf("c%d has read %s at %v, which was lost", p.client, token, p.sent)
		}
	}
	var failedWrite *redisCommand
	for i := range p.commands {
		c := &p.commands[i]
		tookEffect, err := c.checkOutcome(applied)
		switch {
		case err != nil:
		case p.mustRun && !tookEffect && c.watch == 0 && len(c.appends)+len(c.messages) > 0:
			err = errors.New("it was dropped because its client had closed, although it had not waited")
		case tookEffect && failedWrite != nil:
			err = fmt.Errorf("it has overtaken the failed write of %v", failedWrite.appends)
		case tookEffect && c.succeeded() && c.watch > 0 && p.commands[c.watch-1].interrupts():
			err = errors.New("it has succeeded although its WATCH had failed")
		}
		if err != nil {
			return fmt.Errorf("c%d at %v: %.20q with %v and messages %v: %w",
				p.client, p.sent, c.args, c.appends, c.messages, err)
		}
		// If its outcome is unknown, an EXEC may also have met a changed key, which is no failure.
		unknown := c.reply == nil || c.failedWith("UNKNOWN")
		mayHaveAborted := unknown && c.watch > 0
		mayHaveFailed := (unknown || c.interrupts()) && !mayHaveAborted
		if failedWrite == nil && len(c.appends) > 0 && !tookEffect && mayHaveFailed {
			failedWrite = c
		}
	}
	return nil
}

// checkOutcome reports whether a command has written or published, and checks that against its reply.
func (c *redisCommand) checkOutcome(applied map[string]bool) (tookEffect bool, err error) {
	written, published := 0, len(c.messages) > 0 && applied[c.messages[0]]
	for _, a := range c.appends {
		if applied[a.token] {
			written++
		}
	}
	tookEffect = written > 0 || published
	known := c.reply != nil && !c.failedWith("UNKNOWN", "INTERNAL")
	succeeded := c.succeeded()
	switch {
	case tookEffect && written < len(c.appends):
		err = errors.New("it took effect in part")
	case succeeded && (written < len(c.appends) || len(c.messages) > 0 && !published):
		err = errors.New("it was acknowledged, but is lost")
	case known && !succeeded && tookEffect:
		err = fmt.Errorf("it took effect, although its reply was %.80v", string(c.reply.Bytes))
	}
	return tookEffect, err
}
