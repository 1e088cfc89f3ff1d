package dict_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict"
)

// TestLoadRows ensures that rows make the entries that Postfix would find, with the values of a key in the order of the rows.
func TestLoadRows(t *testing.T) {
	rows := []string{"b=2", "A=z", "a=y", "empty=", "=x", "c=", "a=y", "A=b"}
	source, err := dict.LoadRowsWithin(nil, func(add func(key, value []byte) error) error {
		for _, row := range rows {
			key, value, _ := strings.Cut(row, "=")
			if err := add([]byte(key), []byte(value)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for key, value := range source.All() {
		got += string(key) + "=" + string(value) + " "
	}
	if got != "a=z,y,y,b b=2 " || source.Len() != 2 || source.Bytes() != 10 {
		t.Errorf("%s, %d entries, %d bytes", got, source.Len(), source.Bytes())
	}

	long := make([]byte, dict.MaxValueLen)
	for i := range long {
		long[i] = 'v'
	}
	for _, count := range []int{1, 2} {
		_, err := dict.LoadRowsWithin(nil, func(add func(key, value []byte) error) error {
			return errors.Join(add([]byte("k"), long), add([]byte("k"), long[:count-1]))
		})
		if (err == nil) != (count == 1) || err != nil && !errors.Is(err, dict.ErrBadSource) {
			t.Errorf("%d values: %v", count, err)
		}
	}
}

// TestLoadRows_ErrorHasNoKey ensures that the error for a bad entry, which the agent logs, tells the row and not the key.
func TestLoadRows_ErrorHasNoKey(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("v", dict.MaxValueLen)
	for want, value := range map[string]string{"row 2: the value has": long + "v", "row 2: entry with a NUL": "\x00", "2 rows": long} {
		_, err := dict.LoadRowsWithin(nil, func(add func(key, value []byte) error) error {
			return errors.Join(add([]byte("alice@example.com"), []byte("v")), add([]byte("alice@example.com"), []byte(value)))
		})
		if !errors.Is(err, dict.ErrBadSource) || strings.Contains(err.Error(), "alice") || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q and no key: %v", want, err)
		}
	}
}
