package tablecmd

import (
	"testing"
	"time"

	"github.com/spf13/pflag"

	"postraft/dict"
)

// TestFlagsToRestore ensures that the flags lead back to exactly the previous settings, and are missing only for an unset max-removal.
func TestFlagsToRestore(t *testing.T) {
	all := []dict.Settings{
		{},
		{MaxRemoval: 50},
		{MaxRemoval: 100, OnProblem: dict.RefuseProblems},
		{MaxEntries: 9, ExpireAfter: 90 * time.Minute},
		{WriteDeadline: 20 * time.Millisecond, MaxStaleness: dict.Day},
	}
	for _, previous := range all {
		for _, current := range all {
			words := flagsToRestore(current, previous)
			if previous.MaxRemoval == 0 && current.MaxRemoval != 0 {
				if words != nil {
					t.Errorf("%q cannot unset max-removal", words)
				}
				continue
			}
			var parsed settingFlags
			flags := pflag.NewFlagSet("set", pflag.ContinueOnError)
			flags.Bool("force", false, "")
			parsed.addTo(flags)
			if err := flags.Parse(words); err != nil {
				t.Fatal(err)
			}
			if got := current.With(parsed.change); got != previous {
				t.Errorf("%q gives %+v, want %+v", words, got, previous)
			}
		}
	}
}
