package placement

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/katakv/katakv"
)

// Setting is a row of [SettingTable]. Parsing, validation, help, events and CONFIG follow from it, and tests generate
// the OpenAPI description, the chart's schema and the manual from it.
type Setting struct {
	Name    string // as in `katakv set`
	Default string // describes the value in a new cluster
	Usage   string
	Config  ConfigAccess

	alone bool // a change cannot be part of a [Batch]
	value
}

// ConfigAccess says what the command CONFIG can do with a setting, under its name and in its syntax. Zero means
// nothing.
type ConfigAccess uint8

// The kinds of access.
const (
	ConfigGet ConfigAccess = iota + 1
	ConfigSet              // includes ConfigGet
)

// value is the part of a [Setting] that depends on its type.
type value interface {
	// Kind returns the syntax of values for help, such as "SIZE" or "spread|single".
	Kind() string
	// Parse returns the change that sets a value. The error may be an [AdviceError] or a [SecretError].
	Parse(text string) (Change, error)
	// Text returns the value as CONFIG GET shows it. The setting must have a [ConfigAccess].
	Text(s *Settings) string
	// Step returns the field of [Change] that changes the setting.
	Step() reflect.StructField

	storedAt(s *Settings, field any) bool
	validate(name string, s *Settings) error
	bind(request any) step
}

// typed is a value of type T that the step S changes. Usually S is a struct with one field of type T, and no methods.
type typed[S any, T comparable] struct {
	field  func(*Settings) *T // nil for the settings of each database, which are in [Settings.Limits]
	syntax syntax[T]
	unset  T // what a stored zero stands for, unless the syntax has choices
	// check validates the value in every map, also in stored ones. Without it, the value must be one of the syntax's
	// choices, if there are any. label replaces the setting's name in the error.
	check func(name string, v T) error
	label string

	// admit may refuse a change before it is applied.
	admit func(m *Map, v T) error
	// level is the feature level that a change needs, for a setting that the previous release lacks.
	level katakv.FeatureLevel
	// describe, or else format, says what a change does.
	describe func(v T) string
	format   string

	// A step that does more than store a value has its own methods apply and String, which replace the four fields
	// above. If it does not consist of one T, kind and parseStep replace syntax.
	kind      string
	parseStep func(text string) (S, error)
}

func (t *typed[S, T]) Kind() string { return cmp.Or(t.kind, t.syntax.kind) }

func (t *typed[S, T]) Parse(text string) (c Change, err error) {
	request := new(S)
	if t.parseStep != nil {
		*request, err = t.parseStep(text)
	} else {
		*t.argument(request), err = t.syntax.parse(text)
	}
	if err == nil {
		reflect.ValueOf(&c).Elem().FieldByIndex(t.Step().Index).Set(reflect.ValueOf(request))
	}
	return c, err
}

func (t *typed[S, T]) Text(s *Settings) string { return fmt.Sprint(t.effective(s)) }

func (t *typed[S, T]) Step() reflect.StructField {
	field, _ := reflect.TypeFor[Change]().FieldByName(reflect.TypeFor[S]().Name())
	return field
}

// argument returns the only field of a step.
func (t *typed[S, T]) argument(request *S) *T {
	return reflect.ValueOf(request).Elem().Field(0).Addr().Interface().(*T)
}

func (t *typed[S, T]) effective(s *Settings) T { return cmp.Or(t.syntax.chosen(*t.field(s)), t.unset) }

func (t *typed[S, T]) storedAt(s *Settings, field any) bool {
	return t.field != nil && field == any(t.field(s))
}

func (t *typed[S, T]) validate(name string, s *Settings) error {
	switch name = cmp.Or(t.label, name); {
	case t.check != nil:
		return t.check(name, t.effective(s))
	case t.syntax.choices != nil && !slices.Contains(t.syntax.choices, t.effective(s)):
		return fmt.Errorf("settings: %s is %q, want %s", name, t.Text(s), t.syntax.alternatives())
	}
	return nil
}

// bind returns the step for a field of a [Change], or nil if that field does not change this setting.
func (t *typed[S, T]) bind(request any) step {
	s, ok := request.(*S)
	if !ok {
		return nil
	}
	if own, ok := request.(step); ok {
		return own
	}
	return assignment[S, T]{t, *t.argument(s)}
}

// assignment is a step that stores the value of a setting.
type assignment[S any, T comparable] struct {
	*typed[S, T]
	to T
}

// String says what the step does.
func (a assignment[S, T]) String() string {
	if a.describe != nil {
		return a.describe(a.syntax.chosen(a.to))
	}
	return fmt.Sprintf(a.format, a.syntax.chosen(a.to))
}

func (a assignment[S, T]) apply(m *Map) (*Map, error) {
	if a.admit != nil {
		if err := a.admit(m, a.to); err != nil {
			return nil, err
		}
	}
	if a.syntax.chosen(a.to) == a.syntax.chosen(*a.field(&m.Settings)) {
		return nil, ErrNoChange
	}
	if err := m.RequireLevel("such changes", a.level); err != nil {
		return nil, err
	}
	return m.withSettings(func(s *Settings) { *a.field(s) = a.to })
}

// settingStep is a step that changes a setting.
type settingStep struct {
	step
	setting *Setting
}

// stepOf returns the behavior of a field of a [Change], which must have a row in [SettingTable] or be a step itself.
func stepOf(request any) step {
	for i := range SettingTable {
		setting := &SettingTable[i]
		if s := setting.bind(request); s != nil {
			return settingStep{s, setting}
		}
	}
	return request.(step)
}

// NameOf takes a pointer to a field of s, and returns the name of the setting that it stores, if any.
func (s *Settings) NameOf(field any) string {
	for _, setting := range SettingTable {
		if setting.storedAt(s, field) {
			return setting.Name
		}
	}
	return ""
}
