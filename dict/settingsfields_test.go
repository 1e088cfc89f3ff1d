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

// TestSettingsChange_Overflow ensures that a huge number of milliseconds does not wrap around to a valid duration.
func TestSettingsChange_Overflow(t *testing.T) {
	for _, number := range []string{"18446744083710", "-18446744063710"} { // Both would wrap around to ten seconds.
		var change SettingsChange
		if err := change.UnmarshalAPI([]byte(`{"expire_after_ms":` + number + `}`)); err != nil {
			t.Fatal(err)
		}
		if got := (Settings{}).With(change); got.Check(TypeHash) == nil {
			t.Errorf("%s ms are accepted as %v", number, got.ExpireAfter)
		}
	}
}

// TestSettings_UnknownAndNull ensures that only a change refuses an unknown setting, and that null changes nothing.
func TestSettings_UnknownAndNull(t *testing.T) {
	newer := []byte(`{"max_entries":3,"future":1}`)
	var settings Settings
	if err := settings.UnmarshalAPI(newer); err != nil || settings.MaxEntries != 3 {
		t.Errorf("the settings of a newer release are read as %+v, %v", settings, err)
	}
	var change SettingsChange
	if err := change.UnmarshalAPI(newer); err == nil {
		t.Error("a change accepts an unknown setting")
	}
	if err := change.UnmarshalAPI([]byte(`{"Max_Entries": null }`)); err != nil || change != (SettingsChange{}) {
		t.Errorf("null is read as %+v, %v", change, err)
	}
}
