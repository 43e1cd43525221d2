package command

import (
	"fmt"
	"strings"
	"testing"
)

// TestTableIsWholeOrAbsent checks that each way to an empty or partial table panics.
func TestTableIsWholeOrAbsent(t *testing.T) {
	panics := func(want string, do func()) {
		t.Helper()
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
				t.Errorf("got %s, want a panic with %q", got, want)
			}
		}()
		do()
	}
	panics("installed twice", func() { Install(nil) })
	panics("too late", func() { new(Family).Add(&Spec{Name: "late"}) })
	panics("unused number", (&DataType{ID: TypeHash}).install)
	panics("required field", (&DataType{ID: maxType, Name: "new"}).install)

	installed, types, added := table, dataTypes, rowsAdded
	defer func() { table, dataTypes, rowsAdded = installed, types, added }()
	table, dataTypes = nil, [maxType + 1]*DataType{}
	panics("import internal/store/command/catalog", func() { New("get", nil) })
	panics("table is missing", func() { All() })
	panics("table is missing", func() { TypeHash.DataType() })
	new(Family).Add(&Spec{Name: "unlisted"})
	panics("not listed", func() { Install(nil) })
}
