package dict

// This file converts between Settings and SettingsChange. It pairs their fields by reflection, because a setting that a handwritten
// list forgot would silently be lost.
//
// Invariant: for each field X of type *T in SettingsChange, Settings has a field X of type T. So a new setting needs those two fields,
// and no code here. TestSettings_NoneIsForgotten checks that.

import "reflect"

// With returns the settings after a change.
func (s Settings) With(c SettingsChange) Settings {
	for field, newValue := range reflect.ValueOf(c).Fields() {
		if !newValue.IsNil() {
			s.field(field.Name).Set(newValue.Elem()) // s.X = *c.X
		}
	}
	return s
}

// Change returns a change that turns any settings into s, except for NoUTF8. It includes OnProblem only if s has a policy, because that
// setting raises the level of the command.
func (s Settings) Change() SettingsChange {
	var c SettingsChange
	for field := range reflect.TypeFor[SettingsChange]().Fields() {
		c.field(field.Name).Set(s.field(field.Name).Addr()) // c.X = &s.X
	}
	if s.OnProblem == "" {
		c.OnProblem = nil
	}
	return c
}

// field returns the assignable field with a Go name such as "MaxEntries", or an invalid Value if there is none.
func (s *Settings) field(name string) reflect.Value {
	return reflect.ValueOf(s).Elem().FieldByName(name)
}

func (c *SettingsChange) field(name string) reflect.Value {
	return reflect.ValueOf(c).Elem().FieldByName(name)
}
