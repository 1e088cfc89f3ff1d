package dict

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestAliases_Postalias compares the reading and the writing of random alias text with postalias(1), without SMTPUTF8.
func TestAliases_Postalias(t *testing.T) {
	t.Parallel()
	p := newPostmap(t)
	p.write(t, "main.cf", "compatibility_level = 3.6\nsmtputf8_enable = no\n")
	parts := append(strings.Split(`()<>@,;:\".[]|%!#`, ""), " ", "\t", "\n ", "Root", "Ä", "\xe4", `"a b"`, "\x01", ":include:/x")
	random := rand.New(rand.NewPCG(1, 2))
	some := func(most int) (s string) {
		for range random.IntN(most) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	var text, written bytes.Buffer
	for i := range 1500 {
		fmt.Fprintf(&text, "N%d-%s:v%sz\n", i, some(3), some(7))
	}
	opts := SourceOptions{Aliases: true, NoUTF8: true, Verbatim: true, Lenient: true}
	s, _, err := LoadSource(bytes.NewReader(text.Bytes()), opts)
	if err != nil || s.Len() < 1000 {
		t.Fatalf("too few entries: %v", err)
	}
	w := NewSourceWriter(&written)
	w.Options = opts
	var ours []string
	for key, value := range s.All() {
		ours = append(ours, fmt.Sprintf("%s:\t%s\n", key, value))
		w.Entry(key, value)
	}
	for name, text := range map[string]string{"read": text.String(), "written": written.String()} {
		table := p.types[0] + ":" + p.write(t, name, text)
		if out, err := exec.Command("postalias", "-c", p.dir, table).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		out, err := exec.Command("postalias", "-c", p.dir, "-s", table).Output()
		count := 0
		for line := range strings.Lines(string(out)) {
			if key, _, _ := strings.Cut(line, ":\t"); IsAliasMarker([]byte(key)) {
				continue
			}
			if count++; !slices.Contains(ours, line) {
				t.Errorf("%s: only postalias has %q", name, line)
			}
		}
		if err != nil || count != len(ours) {
			t.Errorf("%s: postalias has %d entries, want %d: %v", name, count, len(ours), err)
		}
	}
}
