package pattern

import (
	"fmt"
	"testing"

	"postraft/dict"
)

// largeTables are made by numberedRules. The first key of each matches a rule, the second does not.
var largeTables = []struct {
	name   string
	typ    string
	format string
	count  int
	keys   [2]string
}{
	{"cidr", dict.TypeCIDR, "2001:db8:#::/64 REJECT network #", 9999, [2]string{"2001:db8:777::1", "2001:db8:777:1::"}},
	{"addresses", dict.TypeRegexp, `/^(.*)@host#\.example\.(com|net)$/ user-$1@relay#`, 2000,
		[2]string{"some.body@host777.example.net", "some.body@mail777.example.org"}},
	{"headers", dict.TypePCRE, `/^Received:.*\.sender#\.example\.net/ REJECT`, 10_000,
		[2]string{"Received: from out.sender777.example.net by mx.example.com", "Subject: minutes"}},
	{"no-literals", dict.TypePCRE, `/^[a-z]+[0-9]{#}$/ REJECT`, 1000, [2]string{"host1234567890", "mail.example.com"}},
}

// BenchmarkLookup measures one lookup in a large table.
func BenchmarkLookup(b *testing.B) {
	for _, table := range largeTables {
		rules, err := Compile(table.typ, []byte(numberedRules(table.format, table.count)))
		if err != nil {
			b.Fatal(err)
		}
		for i, outcome := range []string{"hit", "miss"} {
			b.Run(fmt.Sprintf("%s-%d-%s", table.name, table.count, outcome), func(b *testing.B) {
				b.ReportAllocs()
				key := []byte(table.keys[i])
				for b.Loop() {
					if m, err := rules.Match(key, 0); err != nil || m.Found != (outcome == "hit") {
						b.Fatal(m, err)
					}
				}
			})
		}
	}
}

// BenchmarkCompile measures the time and the memory that each node spends on a new version of a large table.
func BenchmarkCompile(b *testing.B) {
	for _, table := range largeTables {
		b.Run(fmt.Sprintf("%s-%d", table.name, table.count), func(b *testing.B) {
			text := []byte(numberedRules(table.format, table.count))
			var size int64
			for b.Loop() {
				rules, err := Compile(table.typ, text)
				if err != nil {
					b.Fatal(err)
				}
				size = rules.Bytes()
			}
			b.ReportMetric(float64(size)/float64(table.count), "B/rule")
		})
	}
}
