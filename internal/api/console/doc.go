// Package console holds the files of the web console, which every node serves: a page, a style sheet and JavaScript
// modules. Browsers use them as they are: there is no build step, and nothing is loaded from other servers.
//
// The modules in web, from the page down:
//
//	app.js       the stream of cluster states, and the connection notice
//	pages.js     navigation between the pages, and polling while a page is visible
//	problems.js  the list of problems, as the node computed it
//	history.js   the metrics of the last hour; chart.js draws one of them
//	events.js    recent events
//	activity.js  hot keys, big keys, clients, slow commands and cross-shard scripts
//	nodes.js     the table of nodes
//	shards.js    the shard map, by zone
//	moves.js     the moves under way, and the settings
//	plan.js      changes of the cluster: planned, shown, and made after a click
//	explorer.js  which key is in view; shown.js has its state, and the buttons that follow from that
//	reads.js     reading that key; writes.js changes it, and replicas.js shows where it is stored
//	draft.js     unsaved text; loss.js asks before anything is discarded or overwritten
//	value.js     its value, or an item of it, as text, with escapes, or as a file
//	items.js     what a hash, a list, a set, a sorted set or a stream holds, as a table; one item to change
//	entries.js   the fields of a stream's entries, and its consumer groups
//	document.js  a JSON document, or what a path selects, as indented text
//	keys.js      the key browser: database and pattern search
//	search.js    search indexes, and queries on them
//	ttl.js       TTLs that count down
//	journey.js   the steps of a request as a timeline
//	escape.js    bytes as text that can be read, copied and typed
//	signin.js    the page where somebody signs in, and out
//	api.js       requests to the node
//	dom.js       elements, made of text that is never taken for HTML
//
// They use the public HTTP API only, so the console can do no more than a user with curl. The state of the cluster
// comes from /v1/watch. The page shows when a node does not answer, or when this stream is interrupted.
//
// # Concurrency
//
// The files never change.
package console
