package copylag

import (
	"reflect"
	"testing"
	"time"
)

// TestRecord_MergeKeepsEvidence ensures that each piece of evidence survives a merge, whichever of two processes has collected it.
func TestRecord_MergeKeepsEvidence(t *testing.T) {
	examples := map[reflect.Type]any{
		reflect.TypeFor[bool]():          true,
		reflect.TypeFor[uint64]():        uint64(7),
		reflect.TypeFor[time.Duration](): time.Minute,
		reflect.TypeFor[time.Time]():     time.Unix(1000, 0),
	}
	for field := range reflect.TypeFor[Evidence]().Fields() {
		example, found := examples[field.Type]
		if !found {
			t.Fatalf("the test needs an example of the type %s for the field %s", field.Type, field.Name)
		}
		var collected, empty Record
		reflect.ValueOf(&collected.Evidence).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(example))
		if empty.mergedWith(collected).Evidence != collected.Evidence || collected.mergedWith(empty).Evidence != collected.Evidence {
			t.Errorf("a merge loses %s", field.Name)
		}
	}
}
