package scripting_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// scripts are compared with Redis, in this order. Each has the keys k and l, and the arguments 1 and x.
var scripts = []string{
	`return {KEYS[1], ARGV[2], #KEYS, #ARGV}`,
	`return {1, 2, {3, 'a'}, nil, 4}`,
	`return {3.99, -3.99, 1e100, true, false, 'x'}`,
	`return redis.call('set', KEYS[1], 'v')`,
	`return redis.call('get', KEYS[1])`,
	`return redis.call('get', 'k')`,
	`redis.call('set', KEYS[1], 0.1) return redis.call('get', KEYS[1])`,
	`return redis.call('incr', KEYS[1])`,
	`return redis.pcall('incr', KEYS[1])`,
	`return redis.pcall('incr', KEYS[1]).err`,
	`local ok, e = pcall(redis.call, 'incr', KEYS[1]) return {type(e), e}`,
	`return redis.call('mget', KEYS[1], KEYS[2])`,
	`return redis.call('nosuch')`,
	`return redis.call('get')`,
	`return redis.call('multi')`,
	`return redis.call('eval', 'return 1', 0)`,
	`return redis.call()`,
	`return redis.call('get', {})`,
	`return {redis.call('ping'), redis.call('echo', 'x')}`,
	`return redis.error_reply('x')`,
	`return redis.error_reply('MY x')`,
	`return {err = 'x y'}`,
	`return redis.status_reply('FINE')`,
	`return redis.status_reply(1)`,
	`error({err = 'MY y'})`,
	`error('z')`,
	`x = 1`,
	`return y`,
	`redis.x = 1`,
	`retrun 1`,
	`return (`,
	`return redis.sha1hex('')`,
	`return redis.sha1hex()`,
	`return redis.log('x')`,
	`return redis.log(9, 'x')`,
	`return redis.setresp(4)`,
	`return redis.replicate_commands()`,
	`return {redis.REPL_ALL, redis.LOG_WARNING}`,
	`return {tostring(cjson.null), tostring(nil), tostring(1e15), tostring(0.1)}`,
	`return {double = 3.5}`,
	`return {map = {a = 1}}`,
	`math.randomseed(7) return {math.random(10), math.random(5, 8), math.random(100)}`,
	`return string.format('%d %5.1f %s %q', 3.7, 2.25, 'a', 'b"')`,
	`table.remove(ARGV, 1) return ARGV`,
	"#!lua\nreturn 1",
	"#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 1)",
	"#!lua flags=zz\nreturn 1",
	"#!python\nreturn 1",
	`return cjson.encode({a = 1, b = {1, 2, 'x'}, c = {}, [5] = true, d = 'q"/\n\1', e = 1.5})`,
	`return cjson.decode('{"a": [1, 2.5, null, true], "b": "\\u00e9\\n"}').b`,
	`local t = cjson.decode('[1, [2, {"x": null}], "y"]') return {#t, t[2][2].x == cjson.null, cjson.encode(t)}`,
	`return cjson.decode('{"a" 1}')`,
	`return cjson.decode('[1, 2')`,
	`return cjson.encode({[1] = 1, [100] = 2})`,
	`return cjson.encode(0/0)`,
	`return cmsgpack.pack(1, -1, 200, 70000, -70000, 1.5, 0.1, 'x', true, nil, {1, 2}, {a = 1}, ('y'):rep(40))`,
	`return {cmsgpack.unpack(cmsgpack.pack(5e9, -5e9, 'abc', {1, {2}}))}`,
	`return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3))}`,
	`return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 2, 1)}`,
	`return cmsgpack.unpack('\146\1')`,
	`return struct.pack('>I2h<i8bsc0', 1, -2, 3, -4, 'zero', 'all')`,
	`return {struct.unpack('>I2h<i8bs', struct.pack('>I2h<i8bs', 1, -2, 3, -4, 'zero'))}`,
	`return {struct.size('!8bi8'), struct.size('bhl')}`,
	`return {bit.band(0xff, 0x0f), bit.bor(1, 2), bit.bxor(5, 1), bit.bnot(0), bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-8, 1)}`,
	`return {bit.tohex(255), bit.tohex(-1, 4), bit.tohex(255, -4), bit.rol(0x12345678, 8), bit.bswap(1), bit.tobit(2^32 + 1)}`,
	`local o = {} for k, v in pairs({x = 1, y = 2, z = 3, 10, 20, abc = 4, def = 5, ['a b'] = 6, [0.5] = 7, [-1] = 8}) do o[#o + 1] = tostring(k) end return o`,
	`local t = {} for i = 1, 50 do t['key' .. i * 7 % 50] = i end t.key3 = nil local o = {} for k in pairs(t) do o[#o + 1] = k end return o`,
	`local t = {} for i = 10, 1, -1 do t[i] = i end t[5] = nil return {#t, #{1, nil, 3}, #{nil, nil, 3}, #{n = 1}}`,
	`local t = {} for i = 1, 20 do t[i] = {i % 3, i} end table.sort(t, function(a, b) return a[1] < b[1] end) return t`,
	`local n = nil return n.x`,
	`local t = {} return t.a.b`,
	`return #nil`,
	`return KEYS + 1`,
	`return 'a' < 1`,
	`return {} < {}`,
	`return 'a' .. {}`,
	`return string.rep()`,
	`return ('x'):bad()`,
	`return tonumber({})`,
	`return setmetatable(1, {})`,
	`return unpack({}, 1, 1e8)`,
	`return string.format('%d', 'x')`,
	`return ('x'):find('[a')`,
	`return ('x'):gsub('x', '%2')`,
	`return select(0)`,
	`for i = 1, 'x' do end`,
	`return math.random(0)`,
	`local a <const> = 1`,
	`return 'abc`,
	`return 0x`,
	`return 5 = 6`,
	`break`,
	`return {tostring(tonumber('ffffffffffffffff', 16)), tostring(tonumber('-ff', 16)), tonumber('0x1p4'), tostring(tonumber('1\0')), 0x1p4, tonumber('0x', 16)}`,
	`return (function(a, ...) return {a, arg, arg.n} end)(1, 2, nil)`,
	`return (function(...) return {select('#', ...), arg == nil} end)(1, 2)`,
	"return cjson.decode('[\"a\\nb\"]')",
	`return {cjson.new().encode_invalid_numbers('null'), pcall(cjson.encode, 1/0), pcall(cjson.encode_invalid_numbers, 'x')}`,
	`local c = cjson.new() c.encode_invalid_numbers('null') return {c.encode({1/0, 0/0}), pcall(cjson.encode, 1/0)}`,
	`local c = cjson.new() c.decode_invalid_numbers(false) return {pcall(c.decode, '[NaN]'), pcall(c.decode, '[01]'), cjson.decode('0x10')}`,
	`return {{1, 2, [2] = 'x'}, {[1] = 'x', 1, unpack({2, 3})}}`,
	`return {cmsgpack.pack(2^63, 2^64, 1e300, -2^63), tostring(cmsgpack.unpack('\207\255\255\255\255\255\255\255\255'))}`,
	`return string.format('%#x|%#o|%+u|% d|%c|%5c|%+.0d|%05d|%G|%-5c', 0, 8, 1, 1, 0, 0, 0, -3, 1/0, 65)`,
	`assert(false, 'why')`,
	`return {pcall(assert, nil, 'why'), pcall(assert, false), pcall(assert, nil, {})}`,
	`return {pcall(error, {}), pcall(next, {}, 1), pcall(table.sort, {1, 'x'}), xpcall(error, function() error('again') end)}`,
	`return {pcall(function() return false <= 'x' end), math.log10(1000), bit.tobit(2^52 + 1), ('a'):gsub('a', '%')}`,
	`return {pcall(struct.pack, '=', 1), pcall(struct.size, 's'), pcall(struct.unpack, 'b', 'x', 3)}`,
	`return loadstring('return ...')(7)`,
	`return {loadstring('x x')}`,
	`return {pcall(loadstring('error("deep", 2)'))}`,
	`local co = coroutine.wrap(function(a) local b = coroutine.yield(a) error('in ' .. b) end) return {co(1), pcall(co, 'co')}`,
}

func TestScriptsAnswerAsInRedis(t *testing.T) {
	calls := make([][][]byte, len(scripts))
	for i, source := range scripts {
		calls[i] = commandtest.List("eval", source, "2", "k", "l", "1", "x")
	}
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	for i, want := range commandtest.AskRedis(t, calls) {
		op, err := command.Parse(calls[i])
		if err != nil {
			t.Fatal(err)
		}
		reply := s.Run(&op)
		if got := commandtest.Show(&reply); got != want {
			t.Errorf("%s\ngot  %.600s\nwant %.600s", scripts[i], got, want)
		}
	}
}

// writer writes random scripts, which work on some variables.
type writer struct {
	*rand.Rand
	b strings.Builder
}

func (w *writer) pick(texts ...string) string { return texts[w.IntN(len(texts))] }

func (w *writer) variable() string { return w.pick("a", "b", "c", "t") }

func (w *writer) number() string {
	return w.pick("0", "1", "-1", "2", "3", "7", "0.5", "10", "255", "1e3", "-2.25", "1e15", "2^31", "#t", "a", "b")
}

func (w *writer) text() string {
	return w.pick(`""`, `"x"`, `"hello world"`, `"10"`, `"a,b;c"`, `"\0\255"`, `"%d+"`, `"(%a)(%w*)"`, "c", `ARGV[1]`, `KEYS[1]`, `("ab"):rep(3)`)
}

// value writes an expression.
func (w *writer) value(depth int) string {
	if depth == 0 {
		return w.pick(w.number(), w.text(), w.variable(), "nil", "true", "false")
	}
	x, y := w.value(depth-1), w.value(depth-1)
	f := w.pick(
		"(%s + %s)", "(%s - %s)", "(%s * %s)", "(%s %% %s)", "(%s .. %s)", "(%s == %s)", "(%s < %s)", "(%s and %s)", "(%s or %s)", "{%s, %s}", "{x = %s, %s}",
		"tostring(%s) .. tostring(%s)", "string.sub(%s, %s)", "string.find(%s, %s)", "string.gsub(%s, %s, 'z')", "string.match(%s, %s)", "cjson.encode({%s, k = %s})",
		"cmsgpack.pack(%s, %s)", "type(%s) .. type(%s)", "math.max(%s, %s)", "bit.bxor(%s, %s)", "string.format('%%s|%%5.3s', %s, %s)", "string.format('%%g %%x', %s, %s)",
		"redis.call('append', KEYS[1], %s) + %s", "redis.pcall('incrby', KEYS[2], %s) == %s", "redis.pcall('setrange', KEYS[1], %s, %s)",
		"redis.call('mget', KEYS[1], KEYS[2], %s == %s and KEYS[1] or KEYS[2])", "table.concat({%s, %s}, ',')", "select('#', %s, %s)", "(t[%s] or %s)", "#{%s, %s}",
		"struct.pack('>hs', %s, %s)", "tonumber(%s, %s)", "redis.sha1hex(%s .. %s)", "select(2, pcall(error, %s)) == %s", "cjson.decode(cjson.encode({%s, %s}))",
	)
	return fmt.Sprintf(f, x, y)
}

func (w *writer) statement(depth int) {
	kind := w.IntN(8)
	if depth == 0 {
		kind = w.IntN(4)
	}
	switch kind {
	case 0, 1:
		fmt.Fprintf(&w.b, "%s = %s\n", w.variable(), w.value(1+w.IntN(2)))
	case 2:
		fmt.Fprintf(&w.b, "t[%s] = %s\n", w.pick("1", "2", "#t + 1", `"k"`, w.number()), w.value(1))
	case 3:
		fmt.Fprintf(&w.b, "a, b = b, %s\n", w.value(1))
	case 4:
		fmt.Fprintf(&w.b, "if %s then\n", w.value(1))
		w.statement(depth - 1)
		w.b.WriteString("else\n")
		w.statement(depth - 1)
		w.b.WriteString("end\n")
	case 5:
		fmt.Fprintf(&w.b, "for i = %d, %d do\n", w.IntN(3), w.IntN(9))
		w.statement(depth - 1)
		w.b.WriteString("end\n")
	case 6:
		w.b.WriteString("for k, v in pairs(t) do a = k b = v end\n")
	case 7:
		w.b.WriteString("pcall(function()\n")
		w.statement(depth - 1)
		w.b.WriteString("end)\n")
	}
}

// flatten tells of tables in tables only how long they are: some lie in themselves.
const flatten = `
local function flat(v)
	if type(v) ~= 'table' then return v end
	local elements = {}
	for i = 1, #v do elements[i] = type(v[i]) == 'table' and #v[i] or v[i] end
	return elements
end
`

// addresses are where a table or a function lies. named is how messages name what holds a value: that depends on how expressions are compiled.
var (
	addresses = regexp.MustCompile("0x[0-9a-f]{12}")
	named     = regexp.MustCompile(`(?:local|global|field|upvalue|method) '[^']*' \((a \w+ value)\)`)
)

func withoutNames(answer string) string {
	return named.ReplaceAllString(addresses.ReplaceAllString(answer, "0x"), "$1")
}

// TestRandomScripts compares what random scripts answer with what Redis does. All begin with the same keys, because Redis keeps what a script
// has done before it fails. They are the same ones each time: a few in ten thousand differ, in how they cut numbers beyond 2^63, and in a
// field that Redis adds to errors.
func TestRandomScripts(t *testing.T) {
	w := &writer{Rand: rand.New(rand.NewPCG(1, 0))}
	var calls [][][]byte
	for range 3000 {
		w.b.Reset()
		w.b.WriteString("redis.call('set', KEYS[1], 'value') redis.call('set', KEYS[2], 7)\nlocal a, b, c, t = 1, 2, 'c', {1, 2, x = 'y'}\n")
		for range 1 + w.IntN(4) {
			w.statement(2)
		}
		w.b.WriteString(flatten + "return {tostring(type(a) == 'table' or a), tostring(type(b) == 'table' or b), flat(c), flat(t), redis.call('get', KEYS[1]), redis.call('get', KEYS[2])}")
		calls = append(calls, commandtest.List("eval", w.b.String(), "2", "k", "l", "12"))
	}
	s := commandtest.NewStore(t)
	s.MaxBytes = 1 << 20
	different := 0
	for i, want := range commandtest.AskRedis(t, calls) {
		op, err := command.Parse(calls[i])
		if err != nil {
			t.Fatal(err)
		}
		reply := s.Run(&op)
		if reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeTooLarge {
			continue // Redis has no such limits
		}
		if got := commandtest.Show(&reply); withoutNames(got) != withoutNames(want) {
			t.Errorf("%s\ngot  %.600s\nwant %.600s", calls[i][1], got, want)
			if different++; different == 10 {
				t.FailNow()
			}
		}
	}
}

// TestScriptHasNoEffectWhenItFails ends scripts in all ways behind a write.
func TestScriptHasNoEffectWhenItFails(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, ending := range []string{`error('x')`, `redis.call('incr', KEYS[1])`, `while true do end`, `local s = 'x' while true do s = s .. s end`} {
		op := command.New("eval", commandtest.List("redis.call('set', KEYS[1], 'v') "+ending, "1", "k")...)
		if reply := s.Run(&op); reply.Kind != command.ReplyError || len(s.Records) > 0 {
			t.Errorf("%s: got %s, and %d keys", ending, commandtest.Show(&reply), len(s.Records))
		}
	}
}

func TestResultAboveTheLimitsFailsTheScript(t *testing.T) {
	s := commandtest.NewStore(t)
	for _, fill := range []string{`for i = 1, 1e6 do t[i] = 1 end`, `for i = 1, 100 do t[i] = t end`} {
		source := "redis.call('set', KEYS[1], 'v') local t = {} " + fill + " return t"
		op := command.New("eval", commandtest.List(source, "1", "k")...)
		if reply := s.Run(&op); reply.Err == nil || reply.Err.Code != katakv.CodeTooLarge || len(s.Records) > 0 {
			t.Errorf("%s: got %.200s, and %d keys", fill, commandtest.Show(&reply), len(s.Records))
		}
	}
}

// evalText runs a script without keys, and shows its reply.
func evalText(t *testing.T, source string) string {
	t.Helper()
	op := command.New("eval", commandtest.List(source, "0")...)
	return commandtest.Show(new(commandtest.NewStore(t).Run(&op)))
}

// TestManyEscapedStrings decodes 170 KB of URLs, whose slashes cjson.encode escapes.
func TestManyEscapedStrings(t *testing.T) {
	got := evalText(t, `local t = {} for i = 1, 5000 do t[i] = 'https://example.com/items/' .. i end
		return #cjson.decode(cjson.encode(t))`)
	if want := evalText(t, "return 5000"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestOrderOfLibraryFields needs the same order in every run, because another leader may execute a script again.
func TestOrderOfLibraryFields(t *testing.T) {
	const source = `local names = {} for name in pairs(cjson.new()) do names[#names + 1] = name end return names`
	want := evalText(t, source)
	for range 100 {
		if got := evalText(t, source); got != want {
			t.Fatalf("got %s, and before that %s", got, want)
		}
	}
}

// TestReadOnlyScriptsPublishNothing has scripts publish that may be sent again, because they only read.
func TestReadOnlyScriptsPublishNothing(t *testing.T) {
	const publish, refused = "return redis.pcall('publish', 'news', 'x').err", `"ERR Write commands are not allowed from read-only scripts."`
	s := commandtest.NewStore(t)
	for _, op := range []command.Operation{
		command.New("eval_ro", commandtest.List(publish, "0")...), command.New("eval", commandtest.List("#!lua flags=no-writes\n"+publish, "0")...),
	} {
		if reply := s.Run(&op); commandtest.Show(&reply) != refused {
			t.Errorf("%s: got %s, want %s", op.Spec.Name, commandtest.Show(&reply), refused)
		}
	}
}

func TestScriptMayDoWhatItsUserMay(t *testing.T) {
	scripting.SetAuthorizers(func(rules []byte) scripting.Authorizer {
		return scripting.Authorizer{Check: func(spec *command.Spec, _ [][]byte) (scripting.Denial, *katakv.Error) {
			if spec.Name == string(rules) {
				return scripting.Denial{}, nil
			}
			return scripting.Denial{}, katakv.Errorf(katakv.CodeNoPermission, "not %s", spec.Name)
		}}
	})
	defer scripting.SetAuthorizers(nil)
	s := commandtest.NewStore(t)
	s.Rules = []byte("get")
	for source, want := range map[string]string{
		`return redis.call('get', KEYS[1])`:                                         "nil",
		`return redis.pcall('set', KEYS[1], 1).err`:                                 `"NOPERM not set"`,
		`return {redis.acl_check_cmd('get', 'x'), redis.acl_check_cmd('del', 'x')}`: "[1 nil]",
	} {
		op := command.New("eval", commandtest.List(source, "1", "k")...)
		if reply := s.Run(&op); commandtest.Show(&reply) != want {
			t.Errorf("%s: got %s, want %s", source, commandtest.Show(&reply), want)
		}
	}
}

// TestScriptsLeaveNothingInTheirGlobals repeats two scripts, because later runs reuse the table of globals.
func TestScriptsLeaveNothingInTheirGlobals(t *testing.T) {
	const change = "pcall(rawset, _G, 'left', 1) pcall(setmetatable, _G, nil) KEYS[2], ARGV[1] = 'k2', 'a' return 1"
	const inspect = "return #KEYS .. #ARGV .. tostring(rawget(_G, 'left')) .. type(getmetatable(_G)) .. tostring(_G)"
	s := commandtest.NewStore(t)
	run := func(args ...string) string {
		op := command.New("eval", commandtest.List(args...)...)
		return commandtest.Show(new(s.Run(&op)))
	}
	want := run(inspect, "0")
	if !strings.HasPrefix(want, `"00niltable`) {
		t.Fatalf("got %s", want)
	}
	for range 3 {
		if changed, got := run(change, "1", "k"), run(inspect, "0"); changed != "1" || got != want {
			t.Fatalf("got %s and %s, want 1 and %s", changed, got, want)
		}
	}
}
