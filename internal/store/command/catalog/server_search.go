package catalog

import "github.com/katakv/katakv/internal/store/command"

// searchCommands name no keys, so any node answers them for the whole cluster.
var searchCommands = command.Family{
	Group: command.GroupSearch, Category: "@search", Module: "search",
}

const (
	createSyntax = "index [ON HASH | JSON] [PREFIX count prefix [prefix ...]] [option ...] " +
		"SCHEMA field [AS alias] type [option ...] [field ...]"
	explainSyntax = "index query [option ...]"
	perMatch      = "O(N) for N matching documents"
)

var _ = searchCommands.Add(
	command.ServerSpec("ft.create", -2, command.SpecWrite, createSyntax, "1.0.0",
		"O(1); existing keys are indexed in the background", "Creates an index over hashes or JSON documents"),
	command.ServerSpec("ft.alter", -5, command.SpecWrite, "index SCHEMA ADD field [AS alias] type [option ...]",
		"1.0.0", "O(1); the index is rebuilt in the background", "Adds fields to an index"),
	command.ServerSpec("ft.dropindex", -2, command.SpecWrite|command.SpecDangerous, "index [DD]", "2.0.0",
		"O(1), or O(N) to delete N documents", "Deletes an index, and with DD its documents"),
	command.ServerSpec("ft.drop", -2, command.SpecWrite|command.SpecDangerous, "index [KEEPDOCS]", "1.0.0",
		"O(1), or O(N) to delete N documents", "Deletes an index, and without KEEPDOCS its documents"),
	command.ServerSpec("ft.aliasadd", 3, command.SpecWrite, "alias index", "1.0.0", "O(1)",
		"Adds an alias for an index"),
	command.ServerSpec("ft.aliasupdate", 3, command.SpecWrite, "alias index", "1.0.0", "O(1)",
		"Points a new or existing alias to an index"),
	command.ServerSpec("ft.aliasdel", 2, command.SpecWrite, "alias", "1.0.0", "O(1)", "Deletes an alias"),
	command.ServerSpec("ft.aliaslist", 2, command.SpecReadOnly, "index", "8.10.0", "O(N) for N aliases",
		"Lists the aliases of an index"),
	command.ServerSpec("ft._aliaslist", 1, command.SpecReadOnly, "", "2.0.0", "O(N) for N aliases",
		"Returns the aliases of the database with their indexes, for Valkey GLIDE"),
	command.ServerSpec("ft._list", 1, command.SpecReadOnly, "", "2.0.0", "O(N) for N indexes",
		"Lists the indexes of the database whose keys the user may read"),
	command.ServerSpec("ft.info", -2, command.SpecReadOnly|command.SpecReadsIndex, "index [option ...]", "1.0.0",
		"O(N) for N shards", "Returns the definition, document count and build progress of an index"),
	command.ServerSpec("ft.search", -3, command.SpecReadOnly|command.SpecReadsIndex,
		"index query [NOCONTENT] [WITHSCORES] [RETURN count field [field ...]] [SORTBY field [ASC | DESC]] "+
			"[LIMIT offset count] [PARAMS count name value [name value ...]] [DIALECT dialect] [option ...]",
		"1.0.0", perMatch, "Returns the documents that match a query").With(command.Spec{DialectAt: 3}),
	command.ServerSpec("ft.aggregate", -3, command.SpecReadOnly|command.SpecReadsIndex,
		"index query [step ...] [WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] [option ...]", "1.1.0", perMatch,
		"Groups, transforms, filters and sorts the documents that match a query").With(command.Spec{DialectAt: 3}),
	hybridSpec(),
	command.ServerSpec("ft.tagvals", 3, command.SpecReadOnly|command.SpecDangerous|command.SpecReadsIndex,
		"index field", "1.0.0", "O(N) for N tags", "Returns the distinct values of a TAG field"),
	command.ServerSpec("ft.explain", -3, command.SpecReadOnly, explainSyntax, "1.0.0", "O(1)",
		"Shows how a query is parsed").With(command.Spec{DialectAt: 3}),
	command.ServerSpec("ft.explaincli", -3, command.SpecReadOnly, explainSyntax, "1.0.0", "O(1)",
		"Shows how a query is parsed, as an array of lines").With(command.Spec{DialectAt: 3}),
	command.ContainerSpec("ft.cursor", 0, "1.1.0", "Reads the result of FT.AGGREGATE in pages"),
	command.ServerSpec("ft.cursor|read", -4, command.SpecReadOnly, "index cursor [COUNT count]", "1.1.0",
		"O(N) for N rows", "Returns the next rows of a cursor"),
	command.ServerSpec("ft.cursor|del", 4, command.SpecReadOnly, "index cursor", "1.1.0", "O(1)", "Deletes a cursor"),
	command.ServerSpec("ft.cursor|gc", -3, command.SpecReadOnly, "index [cursor]", "1.1.0", "O(1)",
		"Returns 0, because idle cursors are deleted as soon as they time out"),
	command.ServerSpec("ft.cursor|help", 2, 0, "", "1.1.0", "O(1)", "Lists the subcommands"),
	command.ContainerSpec("ft.config", 0, "1.0.0", "Shows the search settings"),
	command.ServerSpec("ft.config|get", 3, command.SpecAdmin, "pattern", "1.0.0", "O(1)", "Returns search settings"),
	command.ServerSpec("ft.config|set", 4, command.SpecAdmin, "option value", "1.0.0", "O(1)",
		"Sets the default dialect; the other search settings accept only their current values"),
	command.ServerSpec("ft.config|help", -2, 0, "", "1.0.0", "O(1)", "Lists the subcommands"),
)

// hybridSpec returns the row of FT.HYBRID, which the server answers by querying the shards.
func hybridSpec() *command.Spec {
	return command.ServerSpec("ft.hybrid", -7, command.SpecReadOnly|command.SpecReadsIndex,
		"index SEARCH query [option ...] VSIM field vector [option ...] [COMBINE method count [option ...]] "+
			"[step ...] [PARAMS count name value [name value ...]] [TIMEOUT milliseconds]",
		"8.4.0", perMatch, "Ranks documents by both a text query and a vector query").With(command.Spec{DialectAt: 2})
}
