package datadir

import (
	"testing"

	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/agent/config"
)

// TestCheckFormat ensures that the data of a newer release is refused, unless it is to be discarded.
func TestCheckFormat(t *testing.T) {
	const release = "2.0.0"
	for name, test := range map[string]struct {
		version     Version
		reset       bool
		wantRefused bool
	}{
		"older":              {version: Version{Release: "1.0.0", Format: plainFormat}},
		"newer, same format": {version: Version{Release: "3.0.0", Format: dataFormat}},
		"newer format":       {version: Version{Release: "3.0.0", Format: dataFormat + 1}, wantRefused: true},
		"reset":              {version: Version{Release: "3.0.0", Format: dataFormat + 1}, reset: true},
		"damaged file":       {version: Version{Release: release, Format: dataFormat + 1}},
	} {
		fixed := &config.Fixed{Node: cluster.Config{DataDir: t.TempDir()}, Reset: test.reset}
		if err := WriteVersion(fixed.Node.DataDir, test.version); err != nil {
			t.Fatal(err)
		}
		if err := CheckFormat(fixed, release); (err != nil) != test.wantRefused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// TestCheckFormat_TwoDigits ensures that the format alone decides, although 1.10.0 comes before 1.9.0 as text, and begins like 1.1.
func TestCheckFormat_TwoDigits(t *testing.T) {
	for _, test := range []struct {
		written     Version
		reader      string
		wantRefused bool
	}{
		{written: Version{Release: "1.9.0", Format: dataFormat}, reader: "1.10.0"},
		{written: Version{Release: "1.10.0", Format: dataFormat}, reader: "1.9.0"},
		{written: Version{Release: "1.10.0", Format: dataFormat + 1}, reader: "1.9.0", wantRefused: true},
		{written: Version{Release: "1.10.0", Format: dataFormat + 1}, reader: "1.1.0", wantRefused: true},
	} {
		fixed := &config.Fixed{Node: cluster.Config{DataDir: t.TempDir()}}
		if err := WriteVersion(fixed.Node.DataDir, test.written); err != nil {
			t.Fatal(err)
		}
		if err := CheckFormat(fixed, test.reader); (err != nil) != test.wantRefused {
			t.Errorf("%s reads the data of %+v: got %v", test.reader, test.written, err)
		}
	}
}

// TestFormatInUse ensures that a new directory gets the oldest format, and that a format is never lowered.
func TestFormatInUse(t *testing.T) {
	for atStart, want := range map[int]int{0: plainFormat, commitFormat: commitFormat} {
		if got := FormatInUse(fsm.New(fsm.Options{}), Version{Format: atStart}); got != want {
			t.Errorf("format %d has become %d, want %d", atStart, got, want)
		}
	}
}
