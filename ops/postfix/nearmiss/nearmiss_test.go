package nearmiss_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/spelling"
	"postraft/ops/postfix/nearmiss"
)

// TestAmong_Typos ensures that each kind of typing error is recognized, and that Variants leads back to the intended domain.
func TestAmong_Typos(t *testing.T) {
	for hosted, typos := range map[string]string{
		"example.com": "exmaple.com exampel.com xample.com wxample.com exammple.com examp1e.com ex.ample.com " +
			"example.con example.ocm example.comm example.co example.cm examplecom",
		"example.co.uk":    "example.co.ul example.cp.uk example.couk",
		"harbour.example":  "habrour.example harbor.example harbour.exmaple",
		"acme.de":          "amce.de acne.de acm.de came.de acme.ed",
		"ibm.test":         "imb.test ibbm.test",
		"lists.example.eu": "lsits.example.eu lists.exmple.eu",
	} {
		for typed := range strings.FieldsSeq(typos) {
			if got := nearmiss.Among(typed, []string{"other.example", hosted}); !slices.Equal(got, []string{hosted}) {
				t.Errorf("%s is taken for %q, want %s", typed, got, hosted)
			}
			if !slices.Contains(slices.Collect(spelling.Variants(typed)), hosted) {
				t.Errorf("the variants of %s lack %s", typed, hosted)
			}
		}
	}
}

// TestSearch_Suggest ensures that a search asks its caller once about each resemblance, and compares no more domains than it may.
func TestSearch_Suggest(t *testing.T) {
	var asked []string
	search := nearmiss.Search{
		Candidates: func(string) []string { return []string{"example.com"} },
		IsMistake: func(typed, _ string) bool {
			asked = append(asked, typed)
			return typed != "examples.com"
		},
		MaxDomains: 3,
	}
	var got []string
	for _, address := range strings.Fields("a@far.test b@Exmaple.com c@examples.com d@example.con e@exmaple.com") {
		got = append(got, search.Suggest(address))
	}
	want := []string{"", "b@example.com", "", "", "e@example.com"}
	if !slices.Equal(got, want) || !slices.Equal(asked, []string{"exmaple.com", "examples.com"}) {
		t.Errorf("got %q after questions about %q, want %q", got, asked, want)
	}
}

// TestAmong_Neighbours ensures that domains which others may well have are no near misses.
func TestAmong_Neighbours(t *testing.T) {
	for hosted, neighbours := range map[string]string{
		"example.com":    "example.com example.org example.net example.de sample.com mail.example.com . e",
		"example.de":     "example.dk example.be",
		"shop1.example":  "shop2.example shop.example shop12.example",
		"uk.example.com": "us.example.com",
		"localhost":      "localhots",
		"":               "a",
	} {
		for typed := range strings.FieldsSeq(neighbours) {
			if got := nearmiss.Among(typed, []string{hosted}); got != nil {
				t.Errorf("%s is taken for %s", typed, hosted)
			}
		}
	}
}

// TestAmong_RealDomains ensures that at most two of 200 real mail domains are flagged, even on a site that hosts all the others. The list
// has many close neighbours, such as the national domains of one provider.
func TestAmong_RealDomains(t *testing.T) {
	text, err := os.ReadFile("testdata/domains")
	if err != nil {
		t.Fatal(err)
	}
	domains := strings.Fields(string(text))
	hosted := append([]string{"example.com", "example.org"}, domains...)
	var flagged []string
	for _, domain := range domains {
		if meant := nearmiss.Among(domain, hosted); meant != nil {
			flagged = append(flagged, domain+" for "+meant[0])
		}
	}
	t.Logf("%d of %d domains are flagged: %q", len(flagged), len(domains), flagged)
	if len(domains) < 200 || len(flagged) > 2 {
		t.Error("want at most 2 of at least 200")
	}
}
