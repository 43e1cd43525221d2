package httpapi

import (
	"net/url"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// paramDatabase chooses the database, 0 to 15.
const paramDatabase = "database"

// databaseOf returns the database that a request names. The default is 0, the sharded database.
func databaseOf(rawQuery string) (uint8, *katakv.Error) {
	values, _ := url.ParseQuery(rawQuery) // consistencyOf reports the error
	given := values[paramDatabase]
	if len(given) == 0 {
		return 0, nil
	}
	n, err := strconv.ParseUint(given[0], 10, 8)
	if err != nil || n >= slot.Single || len(given) > 1 {
		return 0, katakv.Errorf(katakv.CodeInvalid,
			"invalid %s: give one number from 0 to %d", paramDatabase, slot.Single-1)
	}
	return uint8(n), nil
}
