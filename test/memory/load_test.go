package memory

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// load is a number of connections that repeat one pipeline.
type load struct {
	// script has commands, or HTTP requests with their bodies, separated by semicolons. In them:
	//
	//	#        is a number below keys
	//	VALUE    is a value of valueBytes
	//	NUMBER   is the number of the elements
	//	<words>  is repeated for each of the elements, with @ as the element's number. So is a command with @ in it
	script                     string
	connections, depth, rounds int
	keys, valueBytes, elements int
	// lazy makes the clients read no reply until all of them have sent their first pipeline, or for lazyTime.
	lazy bool
}

func (l *load) String() string {
	return fmt.Sprintf("%q by %d connections, depth %d, %d keys, %d bytes, %d elements, lazy %v",
		l.script, l.connections, l.depth, l.keys, l.valueBytes, l.elements, l.lazy)
}

// result counts what the connections of a load have got.
type result struct {
	replies, errors, closed atomic.Int64
	firstError              atomic.Pointer[string]
}

func (r *result) String() string {
	text := fmt.Sprintf("%d replies, %d errors, %d closed", r.replies.Load(), r.errors.Load(), r.closed.Load())
	if first := r.firstError.Load(); first != nil {
		text += ": " + *first
	}
	return text
}

func (r *result) fail(text string) {
	r.errors.Add(1)
	r.firstError.CompareAndSwap(nil, &text)
}

// The connections of a load share at most so many variants of its pipeline. maxPipelineBytes bounds the memory of the
// test itself.
const variants, maxPipelineBytes = 16, 100 << 20

const lazyTime = 10 * time.Second

func (l *load) isHTTP() bool { return strings.Contains(l.script, " /v1/") }

// encodeAll returns the variants of the pipeline, and the number of replies to each.
func (l *load) encodeAll() (pipelines [][]byte, replies int) {
	value := randomText(l.valueBytes)
	for bytes := 0; len(pipelines) < min(l.connections, max(l.keys, 1), variants) && bytes < maxPipelineBytes; {
		var pipeline []byte
		pipeline, replies = l.encode(len(pipelines), value)
		pipelines, bytes = append(pipelines, pipeline), bytes+len(pipeline)
	}
	return pipelines, replies
}

// run connects to the nodes in turn, and returns once all rounds are answered or ctx ends.
func (l *load) run(ctx context.Context, nodes []*localcluster.Node, r *result) {
	pipelines, replies := l.encodeAll()
	var connected, sent, done sync.WaitGroup
	connected.Add(l.connections)
	sent.Add(l.connections)
	sending, allSent := context.WithTimeout(ctx, lazyTime)
	done.Go(func() {
		sent.Wait()
		allSent()
	})
	for i := range l.connections {
		address := nodes[i%len(nodes)].Plain
		if l.isHTTP() {
			address = nodes[i%len(nodes)].HTTP
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		connected.Done()
		if err != nil {
			r.closed.Add(1)
			sent.Done()
			continue
		}
		done.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			connected.Wait()
			err := l.exchange(conn, pipelines[i%len(pipelines)], replies, sent.Done, sending.Done(), r)
			if err != nil && ctx.Err() == nil {
				r.closed.Add(1)
			}
		})
	}
	done.Wait()
}

// exchange runs the rounds of one connection. It calls sent after the first pipeline, and a lazy client waits for reading.
func (l *load) exchange(conn net.Conn, pipeline []byte, replies int, sent func(), reading <-chan struct{}, r *result) error {
	in, skip := bufio.NewReader(conn), skipReply
	if l.isHTTP() {
		skip = skipResponse
	}
	hasSent := sync.OnceFunc(sent)
	for range max(l.rounds, 1) {
		written := make(chan struct{})
		go func() {
			_, _ = conn.Write(pipeline) // the read reports a closed connection
			hasSent()
			close(written)
		}()
		if l.lazy {
			<-reading
		}
		for range replies {
			err := skip(in, r)
			if err != nil {
				return err
			}
			r.replies.Add(1)
		}
		<-written
	}
	return nil
}

// encode returns one variant of the pipeline, and the number of its replies.
func (l *load) encode(variant int, value []byte) (pipeline []byte, replies int) {
	depth := max(l.depth, 1)
	for i := range depth {
		key := strconv.Itoa((variant*depth + i) % max(l.keys, 1))
		script := strings.NewReplacer("#", key, "NUMBER", strconv.Itoa(l.elements)).Replace(l.script)
		for line := range strings.SplitSeq(script, "; ") {
			for _, command := range l.expand(line) {
				pipeline = l.appendRequest(pipeline, strings.Fields(command), value)
				replies++
			}
		}
	}
	return pipeline, replies
}

// expand repeats the part of a command in angle brackets, or the whole one, for each element.
func (l *load) expand(line string) (commands []string) {
	head, repeated, hasList := strings.Cut(line, "<")
	repeated, tail, _ := strings.Cut(repeated, ">")
	if !hasList {
		repeated = line
	}
	if !hasList && !strings.Contains(line, "@") {
		return []string{line}
	}
	for i := range max(l.elements, 1) {
		commands = append(commands, strings.ReplaceAll(repeated, "@", strconv.Itoa(i)))
	}
	if hasList {
		list := strings.ReplaceAll(strings.Join(commands, " "), ", ", ",") // a JSON array is one argument
		return []string{head + list + tail}
	}
	return commands
}

func (l *load) appendRequest(pipeline []byte, words []string, value []byte) []byte {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = []byte(word)
		before, after, hasValue := strings.Cut(word, "VALUE")
		if hasValue {
			args[i] = bytes.Join([][]byte{[]byte(before), value, []byte(after)}, nil)
		}
	}
	if !l.isHTTP() {
		return resp.AppendCommand(pipeline, args...)
	}
	body := bytes.Join(args[2:], nil)
	pipeline = fmt.Appendf(pipeline, "%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n",
		args[0], args[1], len(body))
	return append(pipeline, body...)
}

// randomText returns letters that compress badly.
func randomText(bytes int) []byte {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+-"
	text := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(text) // never fails
	for i, b := range text {
		text[i] = letters[int(b)%len(letters)]
	}
	return text
}

// skipReply reads a reply of RESP2 without keeping it, and counts the errors in it.
func skipReply(in *bufio.Reader, r *result) error {
	for left := 1; left > 0; left-- {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return err
		}
		length, _ := strconv.Atoi(string(bytes.TrimSpace(line[1:]))) // zero for a text
		switch {
		case line[0] == '-':
			r.fail(string(bytes.TrimSpace(line)))
		case line[0] == '*':
			left += max(length, 0)
		case line[0] == '$' && length >= 0:
			_, err = in.Discard(length + 2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skipResponse is skipReply for HTTP.
func skipResponse(in *bufio.Reader, r *result) error {
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest && response.StatusCode != http.StatusNotFound {
		r.fail(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
