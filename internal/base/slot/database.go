package slot

import "github.com/katakv/katakv"

// Single is the internal number of the database 0 that only the plain port has, and that behaves like a single Redis.
const Single = 16

// Scripts is the internal number of the database with the loaded scripts. Clients cannot see it. It is in the last
// slot.
const Scripts = Single + 1

// Functions is like Scripts, for the libraries of functions.
const Functions = Scripts + 1

// Followed is like Scripts, for how far the cluster follows another one.
const Followed = Functions + 1

// Indexes is like Scripts, for the definitions of search indexes.
const Indexes = Followed + 1

// Internal reports whether clients cannot see a database.
func Internal(database uint8) bool { return database >= Scripts }

// databases is the number of databases that clients can see, including Single.
const databases = Single + 1

// In returns the slot of a key in a database. The keys of database 0 are spread over all slots. Each other database has
// a single slot, so that every command of Redis is atomic in it. These slots are spread evenly over all, and so over
// the nodes.
func In(database uint8, key []byte) katakv.Slot {
	switch database {
	case 0:
		return Of(key)
	case Scripts, Functions, Followed, Indexes:
		return katakv.SlotCount - 1
	}
	return katakv.Slot(int(database) * katakv.SlotCount / databases)
}
