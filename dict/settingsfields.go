package dict

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"reflect"
	"time"
)

// A setting is declared once, as a field of Settings. This file derives the rest from that declaration: how a SettingsChange applies,
// and the JSON of the HTTP API. That JSON takes its names from the tags "api", and has durations in milliseconds:
//
//	field      ExpireAfter = time.Second
//	stored     "expire_after": 1000000000
//	HTTP API   "expire_after_ms": 1000
//
// Invariant: each field of SettingsChange is a pointer to the type of the field of Settings with the same name. So a new setting needs
// those two fields, and no code here.

// With returns the settings after a change.
func (s Settings) With(c SettingsChange) Settings {
	settings := reflect.ValueOf(&s).Elem()
	for field, value := range reflect.ValueOf(c).Fields() {
		if !value.IsNil() {
			settings.FieldByName(field.Name).Set(value.Elem())
		}
	}
	return s
}

// Change returns a change that turns any settings into s, except for NoUTF8. It includes OnProblem only if s has a
// policy, because older nodes do not know that setting.
func (s Settings) Change() SettingsChange {
	var change SettingsChange
	settings := reflect.ValueOf(&s).Elem()
	for field, value := range reflect.ValueOf(&change).Elem().Fields() {
		value.Set(settings.FieldByName(field.Name).Addr())
	}
	if s.OnProblem == "" {
		change.OnProblem = nil
	}
	return change
}

// MarshalAPI returns the settings as the HTTP API shows them.
func (s Settings) MarshalAPI() ([]byte, error) {
	object := apiObject(&s)
	for duration := range durationsIn(object) {
		*duration /= time.Millisecond
	}
	return json.Marshal(object.Interface())
}

// UnmarshalAPI is the inverse of MarshalAPI. It ignores the settings of newer releases.
func (s *Settings) UnmarshalAPI(text []byte) error {
	*s = Settings{}
	return decodeAPI(json.NewDecoder(bytes.NewReader(text)), apiObject(s))
}

// UnmarshalAPI reads some settings in the form of Settings.MarshalAPI. It refuses those that are unknown or cannot be changed.
func (c *SettingsChange) UnmarshalAPI(text []byte) error {
	*c = SettingsChange{}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return decodeAPI(decoder, apiObject(c))
}

func decodeAPI(decoder *json.Decoder, object reflect.Value) error {
	if err := decoder.Decode(object.Interface()); err != nil {
		return err
	}
	// A number that would overflow stays out of the range of every setting.
	const largest = math.MaxInt64 / time.Millisecond
	for duration := range durationsIn(object) {
		*duration = min(max(*duration, -largest), largest) * time.Millisecond
	}
	return nil
}

// apiObject converts a pointer to a type that differs only in its tags, so that package json uses the names of the API. The result
// points to the same memory, so decoding into it sets the fields of settings.
func apiObject[T Settings | SettingsChange](settings *T) reflect.Value {
	var fields []reflect.StructField
	for field := range reflect.TypeFor[T]().Fields() {
		declared, _ := reflect.TypeFor[Settings]().FieldByName(field.Name)
		field.Tag = reflect.StructTag(fmt.Sprintf("json:%q", declared.Tag.Get("api")))
		fields = append(fields, field)
	}
	return reflect.ValueOf(settings).Convert(reflect.PointerTo(reflect.StructOf(fields)))
}

// durationsIn yields the durations that a result of apiObject has or points to.
func durationsIn(object reflect.Value) iter.Seq[*time.Duration] {
	return func(yield func(*time.Duration) bool) {
		for _, value := range object.Elem().Fields() {
			if value.Kind() != reflect.Pointer {
				value = value.Addr()
			}
			duration, _ := value.Interface().(*time.Duration)
			if duration != nil && !yield(duration) {
				return
			}
		}
	}
}
