package placement

import (
	"reflect"
	"testing"
)

func TestEveryFieldOfAChangeIsAStep(t *testing.T) {
	for field := range reflect.TypeFor[Change]().Fields() {
		isStep := field.Type.Kind() == reflect.Pointer && field.Type.Implements(reflect.TypeFor[step]())
		if !isStep && field.Name != "Epoch" {
			t.Errorf("Change.%s is not a pointer to a step", field.Name)
		}
	}
}
