package console

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// applyPlan applies the plan in view, after the cluster map has changed again.
func applyPlan(t *testing.T, page *tab, c *cluster, moves string) {
	t.Helper()
	page.wait("the plan", `document.getElementById('plan').open && !document.getElementById('plan-apply').disabled`)
	c.waitScreen(t, []string{"set", "moves=" + moves})
	page.click("#plan-apply")
	page.wait("it is applied", `!document.getElementById('plan').open`)
}

// TestDrain drains a node, and cancels that, while the cluster map keeps changing.
func TestDrain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and a browser")
	}
	page, c := newTab(t, newBrowser(t)), startCluster(t, 3)
	c.serve(t, "--join", c.nodes[0].Peer)
	page.do("open the console", chromedp.EmulateViewport(1280, 1000), chromedp.Navigate("http://"+c.nodes[0].HTTP+"/"))
	const row = `.node[data-node="2"]`
	page.waitText("#events", "Node n4 finished copying")
	page.click(row + " button")
	page.waitText("#plan", "will be copied", "Replicas", "→ 0", "From")
	page.picture("plan-drain")
	applyPlan(t, page, c, "2")
	page.waitText(row, "Drained", "Undrain", "Remove")
	page.click(row + " button:last-child")
	page.waitText("#plan-risks", "n2 stops")
	page.click("#plan-leave")
	page.click(row + " button")
	applyPlan(t, page, c, "3")
	page.waitText(row, "Drain…")
	page.click("#hold")
	applyPlan(t, page, c, "4")
	page.waitText("#hold", "Resume")
}

// testNoLeader checks the pages of a cluster without a quorum.
func testNoLeader(page *tab) {
	page.wait("no lost node leads", `document.querySelector('.node.silent') &&
		[...document.querySelectorAll('.node.silent td:nth-last-child(2)')].every((cell) => cell.firstChild.textContent === '0')`)
	page.script(`import('/console/journey.js').then((journey) =>
		journey.showJourney('GET', {text: 'k'}, 'routed;node=1;shard=2;at-us=1', 1))`)
	page.show("keys")
	page.waitText("#journey", "routed to shard s2, no leader")
}
