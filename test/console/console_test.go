package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestConsole follows a key while a node dies and comes back.
func TestConsole(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	browser := newBrowser(t)
	c := startCluster(t, 48)                                      // so many that moves can be seen
	const markup = `<img src=x onerror="document.title='taken'">` // data must stay text
	c.nodes[1].put(t, "user:101", markup)

	page := newTab(t, browser)
	page.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+c.nodes[0].HTTP+"/"))
	page.do("note problems", chromedp.Evaluate[chromedp.Void](recordProblems))
	page.wait("the cluster is well", `document.getElementById('state').textContent === 'Healthy'`)
	page.wait("every shard has a leader in the map", `document.querySelectorAll('#shards rect.leader').length === 48`)
	page.wait("every node has rates", `[...document.querySelectorAll('.node .number')].filter((d) => d.firstChild.textContent.endsWith('/s')).length === 6`)

	if got := evaluate[float64](page, jumps); got > 0.1 && !page.isTrue(`window.hadProblem`) {
		t.Errorf("the layout jumps: by %v", got)
	}

	page.do("go to the second shard", chromedp.SendKeys(chromedp.CSS("#shards"), kb.ArrowRight+kb.ArrowRight))
	page.wait("it is described", `document.getElementById('shard').textContent.startsWith('s2: slots')`)
	page.do("choose a theme", chromedp.Click(chromedp.CSS("#theme")), chromedp.Click(chromedp.CSS("#theme")))
	page.wait("it is dark", `getComputedStyle(document.body).backgroundColor === 'rgb(20, 23, 26)'`)
	page.do("choose none", chromedp.Click(chromedp.CSS("#theme")))

	page.show("keys")
	page.do("get a key", chromedp.SendKeys(chromedp.CSS("#key"), "user:101\r"))
	page.wait("its value", fmt.Sprintf(`document.getElementById('value').value === %q`, markup))
	page.wait("three replicas have it", `new Set([...document.querySelectorAll('#replicas td:nth-child(3)')].map((d) => d.textContent)).size === 1
		&& document.querySelectorAll('#replicas tbody tr').length === 3 && !document.querySelector('#replicas .problem')`)
	page.wait("the journey of the GET", `document.querySelectorAll('#journey li').length > 4`)
	page.do("put it", chromedp.SetValue(chromedp.CSS("#value"), "Bob"), chromedp.Click(chromedp.CSS("#put")))
	page.wait("it is stored", `document.getElementById('outcome').textContent.startsWith('Stored')`)
	page.wait("the journey of the PUT", `document.getElementById('journey').textContent.includes('quorum: entry')`)

	dying := c.nodes[2]
	c.kill(t, dying)
	page.wait("the node is seen to be silent", `document.querySelector('.node[data-node="3"]').classList.contains('silent')`)
	page.wait("its replica does not answer", `document.querySelectorAll('#replicas .problem').length === 1`)
	page.wait("others lead what it led", `document.querySelectorAll('#shards rect.leader').length === 48`)
	page.picture("silent")
	c.nodes[0].put(t, "user:101", "Carol") // which the node misses
	c.nodes[2].PID = c.restart(t, dying)
	page.wait("it is back", `!document.querySelector('.node.silent') && document.getElementById('state').textContent === 'Healthy'`)
	page.wait("its replica has caught up", `new Set([...document.querySelectorAll('#replicas td:nth-child(3)')].map((d) => d.textContent)).size === 1
		&& !document.querySelector('#replicas .problem')`)

	if evaluate[string](page, `document.title`) == "taken" {
		t.Error("a value was taken for HTML")
	}
	if got := page.log(); got != "" {
		t.Errorf("the browser's log:\n%s", got)
	}
	testNearlyFullDisk(page)
	testDelete(t, page, c)
	testBytes(t, page, c)
	testFiles(t, page, c)
	testList(t, page, c)
	testDatabases(t, page, c)
	page.show("overview")
	testChanges(t, page, c)
	testForeignPage(t, newTab(t, browser), c)
	testJoin(t, page, c)
	testWaiting(t, newTab(t, browser), c)
	testLostNode(t, newTab(t, browser), c)
	testZones(t, newTab(t, browser), c)
	c.kill(t, c.nodes[2])
	page.waitText("[data-kind=shards-unavailable]", "Quorum is lost")
	page.picture("no-quorum")
	testNoLeader(page)
}

// recordProblems records whether a problem appears, as it may on an overloaded machine. That rightly moves the page.
const recordProblems = `{
	const note = () => { window.hadProblem ||= Boolean(document.querySelector('[data-kind], #notice:not([hidden])')) };
	new MutationObserver(note).observe(document.body, {childList: true, subtree: true});
	note();
}`

// jumps adds up by how much things moved that nobody had touched, as https://web.dev/articles/cls has it: 0.1 is still good.
const jumps = `(() => {
	const observer = new PerformanceObserver(() => {});
	observer.observe({type: 'layout-shift', buffered: true});
	return observer.takeRecords().filter((e) => !e.hadRecentInput).reduce((sum, e) => sum + e.value, 0);
})()`

// testNearlyFullDisk has the page hear of one again and again, since leaders still go back to the node that was lost, and each change brings news of the disks.
func testNearlyFullDisk(page *tab) {
	run(page, "tell it of a nearly full disk", chromedp.Evaluate[bool](`Promise.all([import('/console/nodes.js'), fetch('/v1/cluster').then((r) => r.json())])
		.then(([nodes, view]) => { view.nodes[1].diskNearlyFull = true; window.showFull = () => nodes.showNodes(view) }), true`))
	page.wait("it names the node", `(window.showFull?.(), true) && document.querySelector('.node[data-node="2"] .badge').textContent === 'Disk nearly full'`)
}

// testDelete deletes a key that somebody else has just changed, which is refused, and then what it has become.
func testDelete(t *testing.T, page *tab, c *cluster) {
	page.do("get the key", chromedp.Click(chromedp.CSS("#find .main")))
	page.wait("its value", `document.getElementById('value').value === 'Carol'`)
	c.nodes[1].put(t, "user:101", "Dave")
	page.do("delete it", chromedp.Click(chromedp.CSS("#delete")))
	page.answer("Delete a value of", true)
	page.wait("what was not shown is not deleted", outcome+`.startsWith('Another client changed the key')`)
	page.do("get it again", chromedp.Click(chromedp.CSS("#find .main")))
	page.wait("its value", `document.getElementById('value').value === 'Dave'`)
	page.do("delete it", chromedp.Click(chromedp.CSS("#delete")))
	page.answer("Delete a value of", true)
	page.wait("it is deleted", outcome+`.startsWith('Deleted') && document.getElementById('delete').disabled`)
	page.wait("the journey of the DELETE", `document.getElementById('journey-of').textContent.startsWith('DELETE user:101')
		&& document.getElementById('journey').textContent.includes('quorum: entry')`)
	page.wait("no replica has it", `[...document.querySelectorAll('#replicas td:nth-child(3)')].filter((d) => d.textContent === 'absent').length === 3`)
	page.picture("deleted")
}

// testZones makes a cluster of six nodes in three zones: the map puts those of a zone together.
func testZones(t *testing.T, page *tab, c *cluster) {
	var nodes, peers []string
	for i := range 6 {
		at := c.serve(t, "--zone", fmt.Sprintf("rack-%c", 'a'+i%3))
		nodes, peers = append(nodes, at.HTTP), append(peers, at.Peer)
	}
	c.create(t, peers)
	page.do("open its console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+nodes[0]+"/"))
	page.wait("zones are named", `[...document.querySelectorAll('#shards h3')].map((h) => h.textContent).join() === 'zone rack-a,zone rack-b,zone rack-c'`)
	page.wait("nodes are with theirs", `[...document.querySelectorAll('#shards b')].map((b) => b.textContent).join() === 'n1,n4,n2,n5,n3,n6'`)
	page.wait("replicas are spread", `document.getElementById('shards-count').textContent.endsWith('no two in one zone')`)
	page.wait("all is well", `document.getElementById('state').textContent === 'Healthy'`)
	page.picture("zones")
	page.do("look at it on a telephone", chromedp.EmulateViewport(390, 1000))
	page.picture("zones-390")
}

// testChanges holds moves, which is shown first, and done when a button says so.
func testChanges(t *testing.T, page *tab, c *cluster) {
	page.do("ask for a change", chromedp.Click(chromedp.CSS("#hold")))
	page.wait("its plan", `document.getElementById('plan').open && !document.getElementById('plan-apply').disabled`)
	page.picture("plan")
	if c.nodes[0].held(t) {
		t.Fatal("a plan changed the cluster")
	}
	page.do("make it", chromedp.Click(chromedp.CSS("#plan-apply")))
	page.wait("it is made", `document.getElementById('hold').textContent === 'Resume moves…' && !document.getElementById('plan').open`)
	if !c.nodes[0].held(t) {
		t.Error("moves are not on hold")
	}
}

// testJoin lets a node join while moves are held, and then lets them begin.
func testJoin(t *testing.T, page *tab, c *cluster) {
	c.waitScreen(t, []string{"set", "moves=1"}) // more could all finish between two updates of the page
	c.serve(t, "--join", c.nodes[0].Peer)
	page.wait("the new node is there", `document.querySelector('.node[data-node="4"]')`)
	page.wait("its share is to follow", `/0 running, \d+ planned \(paused/.test(document.getElementById('moving').textContent)`)
	page.waitText("#moves", "to n4 (even-", "planned")
	page.do("ask for a change", chromedp.Click(chromedp.CSS("#hold")))
	page.wait("its plan", `!document.getElementById('plan-apply').disabled`)
	page.do("let moves begin", chromedp.Click(chromedp.CSS("#plan-apply")))
	page.wait("replicas are on their way", `document.querySelector('#moves li[data-state=running]')?.textContent.includes('to n4 (even-')`)
	page.wait("some are there", `document.getElementById('progress').value > 0`)
	page.waitText("#events", "Node n4 joined", "Node n4 finished copying")
	page.picture("join")
}

// testWaiting opens the console of a node that has no cluster.
func testWaiting(t *testing.T, page *tab, c *cluster) {
	page.do("open its console", chromedp.Navigate("http://"+c.serve(t).HTTP+"/"))
	page.wait("it says so", `document.getElementById('notice').textContent.includes('not part of a cluster yet')`)
	page.picture("waiting")
}

// testLostNode loses the node that shows the console: the page says so, and where to go on.
func testLostNode(t *testing.T, page *tab, c *cluster) {
	page.do("open the console of another node", chromedp.Navigate("http://"+c.nodes[1].HTTP+"/"))
	page.wait("it shows nodes", `document.querySelectorAll('.node').length === 4`)
	c.kill(t, c.nodes[1])
	page.wait("the others are named", `document.querySelectorAll('#notice a').length === 3`)
	page.picture("lost")
}

// testForeignPage has a page of another origin try to change the cluster, in the ways that need no permission.
func testForeignPage(t *testing.T, page *tab, c *cluster) {
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = fmt.Fprint(w, "<!doctype html><title>A page</title>")
	}))
	defer foreign.Close()
	page.do("open another page", chromedp.Navigate(foreign.URL))
	run(page, "post from it", chromedp.Evaluate[bool](fmt.Sprintf(
		`fetch('http://%s/v1/cluster/apply', {method: 'POST', mode: 'no-cors', body: '{"setHold":{"hold":false}}'}).then(() => { window.sent = true }), true`,
		c.nodes[0].HTTP)))
	page.wait("it is answered", `window.sent`)
	// Changes are applied in order: a node that shows a later one would show the page's too.
	c.waitScreen(t, []string{"set", "moves=7"})
	fetch := c.nodes[0].fetcher(t, "/v1/cluster")
	waitOutput(t, func() string { return strings.ReplaceAll(fetch(), " ", "") }, `"moves":7`)
	if !c.nodes[0].held(t) {
		t.Error("a foreign page changed the cluster")
	}
}
