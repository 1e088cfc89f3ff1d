package dict

import (
	"reflect"
	"testing"
	"time"
)

// TestSettings_NoneIsForgotten ensures that each field of Settings, including a future one, survives the API and a SettingsChange.
func TestSettings_NoneIsForgotten(t *testing.T) {
	for field := range reflect.TypeFor[Settings]().Fields() {
		var want Settings
		switch value := reflect.ValueOf(&want).Elem().FieldByName(field.Name); value.Kind() {
		case reflect.Bool:
			value.SetBool(true)
		case reflect.String:
			value.SetString("refuse")
		default:
			value.SetInt(int64(time.Second))
		}
		text, err := want.MarshalAPI()
		if err != nil || field.Tag.Get("api") == "" {
			t.Fatalf("%s has no name in the API: %v", field.Name, err)
		}
		var shown Settings
		if err := shown.UnmarshalAPI(text); err != nil || shown != want {
			t.Errorf("%s is read as %+v, %v", text, shown, err)
		}

		var change SettingsChange
		err = change.UnmarshalAPI(text)
		if want.NoUTF8 {
			if err == nil {
				t.Error("no_utf8 can be changed without an import")
			}
		} else if err != nil || (Settings{}).With(change) != want || (Settings{}).With(want.Change()) != want {
			t.Errorf("a SettingsChange loses %s: %v", field.Name, err)
		}
	}
}

func TestSettings_MarshalAPI(t *testing.T) {
	const want = `{"max_entries":3,"expire_after_ms":2000,"write_deadline_ms":0,"max_staleness_ms":0,"max_removal_percent":0}`
	if got, err := (Settings{MaxEntries: 3, ExpireAfter: 2 * time.Second}).MarshalAPI(); string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
