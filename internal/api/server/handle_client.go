package server

import (
	"strings"

	"github.com/katakv/katakv/internal/api/server/control"
)

const (
	badClientName = "Client names cannot contain spaces, newlines or special characters."

	// maxClientNameBytes bounds client names, since every connection may store one. Redis has no limit.
	maxClientNameBytes = 1024
)

// validClientName reports whether a name fits into a line of CLIENT LIST.
func validClientName(name string) bool {
	return len(name) <= maxClientNameBytes &&
		!strings.ContainsFunc(name, func(c rune) bool { return c < '!' || c > '~' })
}

func (r *request) clientID() { r.W.Int(int64(r.status.id)) }

// clientGetName answers CLIENT GETNAME with the connection's name, or null if it has none.
func (r *request) clientGetName() {
	name := r.status.profile().name
	if name == "" {
		r.W.Null()
		return
	}
	r.W.BulkString(name)
}

// clientSetName answers CLIENT SETNAME name. It rejects a name that does not fit into a line of CLIENT LIST.
func (r *request) clientSetName() {
	name := string(r.Args[2])
	if !validClientName(name) {
		r.Fail(badClientName)
		return
	}
	r.status.withInfo(func(s *connInfo) { s.name = name })
	r.OK()
}

// clientSetInfo answers CLIENT SETINFO, which records the name or version of the client's library for CLIENT LIST.
// Valkey GLIDE is recognized by its name, because it understands JSON and search replies only in their RESP2 shapes.
func (r *request) clientSetInfo() {
	value := string(r.Args[3])
	if !validClientName(value) {
		r.Fail(string(r.Args[2][:min(len(r.Args[2]), 16)]) + " cannot contain spaces, newlines or special characters.")
		return
	}
	switch strings.ToLower(string(r.Args[2])) {
	case "lib-name":
		r.status.withInfo(func(s *connInfo) { s.libName = value })
		r.output.resp2Modules = isGlide(value)
		r.W.SetRESP2Modules(r.output.resp2Modules)
	case "lib-ver":
		r.status.withInfo(func(s *connInfo) { s.libVersion = value })
	default:
		r.Fail("Unrecognized option '" + control.Printable(r.Args[2]) + "'")
		return
	}
	r.OK()
}

func (r *request) clientInfo() {
	r.checkWatched()
	r.W.Verbatim("txt", r.status.Describe(r.server.config.Now())+"\n")
}

// clientList is CLIENT LIST [NODE node] [TYPE type | ID id ...].
func (r *request) clientList() {
	var f clientFilter
	if refusal := f.parseList(r); refusal != "" {
		r.Fail(refusal)
		return
	}
	listed, _ := r.onClients(actionList, &f) // diagnostics must also work while a node hangs
	r.W.Verbatim("txt", string(listed.Lines))
}

// clientKill is CLIENT KILL ip:port, or CLIENT KILL filter value .... Only the first form returns an error if no client
// matches.
func (r *request) clientKill() {
	args := r.Args[2:]
	if len(args) == 1 {
		f := clientFilter{Address: []string{string(args[0])}}
		killed, ok := r.changeClients(actionKill, &f)
		switch {
		case !ok:
		case killed == 0:
			r.Fail("No such client")
		default:
			r.OK()
		}
		return
	}
	f := clientFilter{SkipMe: true}
	if len(args)%2 != 0 {
		r.Fail("syntax error")
		return
	}
	for i := 0; i < len(args); i += 2 {
		if refusal := f.parse(r, args[i], args[i+1]); refusal != "" {
			r.Fail(refusal)
			return
		}
	}
	killed, ok := r.changeClients(actionKill, &f)
	if ok {
		r.W.Int(int64(killed))
	}
}

// answerOnOff answers a subcommand whose argument is ON or OFF, and passes a valid choice to set.
func (r *request) answerOnOff(set func(on bool)) {
	on := control.EqualFold(r.Args[2], "on")
	if !on && !control.EqualFold(r.Args[2], "off") {
		r.Fail("syntax error")
		return
	}
	set(on)
	r.OK()
}

// clientNoEvict is CLIENT NO-EVICT <ON | OFF>, which only sets a flag in CLIENT LIST.
func (r *request) clientNoEvict() { r.answerOnOff(r.setNoEvict) }

func (r *request) setNoEvict(on bool) { r.status.withInfo(func(s *connInfo) { s.noEvict = on }) }

// clientNoTouch is CLIENT NO-TOUCH <ON | OFF>.
func (r *request) clientNoTouch() { r.answerOnOff(r.setNoTouch) }

func (r *request) setNoTouch(on bool) {
	r.routing.noTouch = on
	r.status.withInfo(func(s *connInfo) { s.noTouch = on })
}
