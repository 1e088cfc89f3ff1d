package dict_test

import (
	"testing"
	"time"

	"postraft/dict"
)

// A unixClock always shows the same second.
type unixClock int64

func (c unixClock) Now() time.Time { return time.Unix(int64(c), 0) }

// TestItemView_WithoutOverdueBan ensures that a value which stops mail ends at its expiry, that all other values stay, and that the
// decision allocates nothing.
func TestItemView_WithoutOverdueBan(t *testing.T) {
	for _, test := range []struct {
		key   string
		value string
		note  string
		isBan bool
	}{
		{key: "spam.example", value: "REJECT", isBan: true},
		{key: "spam.example", value: "reject\twrite to abuse@example.com", isBan: true},
		{key: "spam.example", value: "554 5.7.1 go away", isBan: true},
		{key: "spam.example", value: "450 later", isBan: true},
		{key: "spam.example", value: "DISCARD", isBan: true},
		{key: "spam.example", value: "error:closed", isBan: true},
		{key: "spam.example", value: "permit_mynetworks,reject", isBan: true},
		{key: "spam.example", value: "reject_unknown_client_hostname", isBan: true},
		{key: "ann", value: "suspects", note: "fail2ban: jail sasl on mx1", isBan: true},
		{key: "192.0.2", value: "suspects", isBan: true},
		{key: "2001:db8::/32", value: "suspects", isBan: true},
		{key: "192.0.2.7", value: "OK"},
		{key: "192.0.2.7", value: "permit"},
		{key: "spam.example", value: "550"},
		{key: "example.com", value: "smtp:[192.0.2.7]"},
		{key: "ann@example.com", value: "bob@example.com"},
		{key: "ann@example.com", value: "reject@example.com, reject_log@example.com"},
		{key: "ann@example.com", value: "550@example.com, bob"},
		{key: "ann", value: "rejected, bob"},
		{key: "4711", value: "bob"},
		{key: "dead.beef", value: "bob"},
		{key: "ann", value: ""},
	} {
		key := []byte(test.key)
		encoded := dict.PlainItem([]byte("permanent")).PutTemporary([]byte(test.value), time.Unix(100, 0)).WithNote(test.note).Encode()
		valueAt := func(clock dict.Clock) []byte {
			item, err := dict.ViewItem(encoded)
			if err != nil {
				t.Fatal(err)
			}
			return item.WithoutOverdueBan(key, clock).Value()
		}

		if string(valueAt(nil)) != test.value || string(valueAt(unixClock(99))) != test.value {
			t.Errorf("%+v: the value ends early", test)
		}
		if hasEnded := string(valueAt(unixClock(100))) == "permanent"; hasEnded != test.isBan {
			t.Errorf("%+v: the value has ended: %t", test, hasEnded)
		}
		if allocations := testing.AllocsPerRun(10, func() { valueAt(unixClock(100)) }); allocations > 0 {
			t.Errorf("%+v: %v allocations", test, allocations)
		}
	}
}
