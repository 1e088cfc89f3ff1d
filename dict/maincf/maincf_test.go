package maincf

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestReferences ensures that the names of parameters are found in all forms of expressions.
func TestReferences(t *testing.T) {
	if got := fmt.Sprint(References("$a ${b?$c}${d:{$(e)}} $$no ${f?{$g}:{$h}}")); got != "[a b c d e f g h]" {
		t.Errorf("references: %s", got)
	}
}

// TestTableWords ensures that tables are found where they stand in a value, and nothing else is taken for one.
func TestTableWords(t *testing.T) {
	for _, test := range []struct {
		value string
		want  []string // "proxy(x)" has the prefix proxy:, and "x<pipe" is inside a pipemap
	}{
		{"hash:/a, proxy:lmdb:/b\tproxy:proxy:cdb:/c", []string{"hash:/a", "proxy(lmdb:/b)", "proxy(cdb:/c)"}},
		{"permit_mynetworks check_client_access cidr:/c,reject", []string{"cidr:/c"}},
		{"!hash:/not, !!proxy:hash:/b", []string{"hash:/not", "proxy(hash:/b)"}},
		{"check_recipient_access { proxy:hash:/r, search_order = x } { inet:a:1, b=c }", []string{"proxy(hash:/r)"}},
		{"debug:proxy:raft:x !debug:hash:/a debug:", []string{"proxy(raft:x)", "hash:/a"}},
		{"{hash:/r}", []string{"hash:/r"}},
		{"smtp:[127.0.0.1]:25 inet:localhost:10 unix:private/x unix:passwd.byname /file lmtp:unix:x", []string{"unix:passwd.byname"}},
		{"pipemap:{hash:/a, inline:{b=c, {d = e f}}}", []string{
			"pipemap:{hash:/a, inline:{b=c, {d = e f}}}", "hash:/a<pipe", "inline:{b=c, {d = e f}}<pipe"}},
		{"proxy:unionmap:{hash:/a,proxy:pipemap:{lmdb:/b pcre:/c}}", []string{
			"proxy(unionmap:{hash:/a,proxy:pipemap:{lmdb:/b pcre:/c}})", "proxy(hash:/a)<unio",
			"proxy(pipemap:{lmdb:/b pcre:/c})<unio", "proxy(lmdb:/b)<unio", "proxy(pcre:/c)<unio"}},
		{"unionmap:{proxy:hash:/a}", []string{"unionmap:{proxy:hash:/a}", "proxy(hash:/a)<unio"}},
		{"randmap:{a:b, hash:c} static:{x y}", []string{"randmap:{a:b, hash:c}", "static:{x y}"}},
		{"hash:$dir/a ${x?hash:/b} $maps", []string{"hash:$dir/a"}},
		{"hash: proxy: :x {}", nil},
		{"pipemap:{hash:/a", []string{"pipemap:{hash:/a"}},
		{"{ a", nil},
	} {
		var got []string
		for _, m := range TableWords(test.value) {
			text := m.Text
			if m.Proxied {
				text = "proxy(" + text + ")"
			}
			if m.Compound != nil {
				text += "<" + m.Compound.Text[:4]
			}
			got = append(got, text)
			if stands := test.value[m.From:m.To]; !strings.HasSuffix(stands, m.Text) ||
				strings.Trim(strings.TrimSuffix(stands, m.Text), "proxy:") != "" {
				t.Errorf("%s: %s stands at %q", test.value, m.Text, stands)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s:\n %q, want\n %q", test.value, got, test.want)
		}
	}
}

// FuzzTableWords ensures that no value makes the search for tables fail.
func FuzzTableWords(f *testing.F) {
	f.Add("a, !proxy:pipemap:{hash:/a {b c}} ${x?{y}:{z}} $$ {static:x")
	f.Fuzz(func(t *testing.T, value string) {
		for _, m := range TableWords(value) {
			if !strings.HasSuffix(value[m.From:m.To], m.Text) {
				t.Errorf("%q: %q stands at %q", value, m.Text, value[m.From:m.To])
			}
		}
		References(value)
		ExpandValue(value, func(name string) (string, bool) { return "$" + name, true })
	})
}
