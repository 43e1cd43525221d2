package katakv

// FeatureLevel is the version of the formats and messages that all nodes of a cluster understand. The cluster map holds
// the cluster's level, which rises once all nodes support a higher one, and never falls. docs/formats.md lists what
// each level has added to stored data.
//
//	level  adds
//	0      the first release, whose log entries hold commands
//	1      log entries that hold the effects of commands
//	2      records that nodes read and write together with their expiry time
//	3      users in the cluster map
//	4      hashes, lists, sets and sorted sets; scripts; published messages; CodeOvertaken
//	5      KATA TYPE, which describes a key of any type
//	6      keyspace events in the cluster map; positions in sorted sets; ids that nodes give to the commands that they
//	       forward, and that never cause a refusal
//	7      HGETDEL, HGETEX and HSETEX
//	8      streams
//	9      functions; CLIENT TRACKING; the history of changes; moments at which all shards can be restored together;
//	       limits on databases
//	10     transactions over several slots
//	11     consistent backups; timelines of the history of changes; WATCH of absent keys; flushes in cross-slot
//	       transactions; cross-slot writes that a full database accepts; tracking of scripts' undeclared keys; raising
//	       max-value-bytes; standbys that apply key patches; annotations for change feeds
//	12, 13 see docs/formats.md
type FeatureLevel uint32

// MaxFeatureLevel is the highest level that this program supports.
const MaxFeatureLevel FeatureLevel = 13
