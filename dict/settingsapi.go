package dict

// This file reads and writes settings in the JSON of the HTTP API. The "json" tags of Settings cannot do that, because they define the
// stored form, which has other names and units:
//
//	field      ExpireAfter = time.Second
//	stored     "expire_after": 1000000000
//	HTTP API   "expire_after_ms": 1000
//
// Invariant: each field of Settings has a tag api:"NAME" or api:"NAME,omitzero", and every duration is in milliseconds. So a new setting
// needs no code here.

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
)

// MarshalAPI returns the settings as the HTTP API shows them, in the order of their declaration.
func (s Settings) MarshalAPI() ([]byte, error) {
	var members []string
	for field, value := range reflect.ValueOf(s).Fields() {
		name, omitZero := apiTag(field)
		if omitZero && value.IsZero() {
			continue
		}
		encoded, err := encodeSetting(value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		members = append(members, fmt.Sprintf("%q:%s", name, encoded))
	}
	return []byte("{" + strings.Join(members, ",") + "}"), nil
}

// UnmarshalAPI is the inverse of MarshalAPI. It ignores the settings of newer releases.
func (s *Settings) UnmarshalAPI(text []byte) error {
	*s = Settings{}
	return forEachMember(text, func(name string, value json.RawMessage) error {
		setting := s.field(goFieldName(name))
		if !setting.IsValid() {
			return nil
		}
		return decodeSetting(value, setting)
	})
}

// UnmarshalAPI reads some settings in the form of Settings.MarshalAPI. It refuses those that are unknown or cannot be changed.
func (c *SettingsChange) UnmarshalAPI(text []byte) error {
	*c = SettingsChange{}
	return forEachMember(text, func(name string, value json.RawMessage) error {
		pointer := c.field(goFieldName(name))
		if !pointer.IsValid() {
			return fmt.Errorf("json: unknown field %q", name)
		}
		if string(value) == "null" {
			return nil // Like an omitted setting, this one stays as it is.
		}
		pointer.Set(reflect.New(pointer.Type().Elem())) // c.X = new(T)
		return decodeSetting(value, pointer.Elem())
	})
}

// forEachMember calls visit for each member of a JSON object. It sorts them, so that the same text always gives the same error.
func forEachMember(object []byte, visit func(name string, value json.RawMessage) error) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(object, &members); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		err := visit(name, members[name])
		if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			mismatch.Field = name // Package json has seen only the value, but the client needs to know which one is wrong.
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func apiTag(field reflect.StructField) (name string, omitZero bool) {
	return strings.CutSuffix(field.Tag.Get("api"), ",omitzero")
}

// goFieldName returns "ExpireAfter" for "expire_after_ms", and "" for an unknown name. Like package json, it ignores case.
func goFieldName(apiName string) string {
	for field := range reflect.TypeFor[Settings]().Fields() {
		if name, _ := apiTag(field); strings.EqualFold(name, apiName) {
			return field.Name
		}
	}
	return ""
}

func encodeSetting(setting reflect.Value) ([]byte, error) {
	if duration, isDuration := setting.Interface().(time.Duration); isDuration {
		return json.Marshal(duration.Milliseconds())
	}
	return json.Marshal(setting.Interface())
}

func decodeSetting(value json.RawMessage, setting reflect.Value) error {
	target := setting.Addr().Interface()
	duration, isDuration := target.(*time.Duration)
	if !isDuration {
		return json.Unmarshal(value, target)
	}

	var milliseconds int64
	if err := json.Unmarshal(value, &milliseconds); err != nil {
		return err
	}
	// An overflow could turn a huge number into a valid duration. A clamped number stays huge, so Settings.Check refuses it.
	const limit = int64(math.MaxInt64 / time.Millisecond)
	clamped := min(max(milliseconds, -limit), limit)
	*duration = time.Duration(clamped) * time.Millisecond
	return nil
}
