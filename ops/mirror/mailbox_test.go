package mirror

import (
	"testing"

	"postraft/ops/opstest"
	"postraft/ops/route/conf"
)

// TestMayHaveMailbox ensures that the search is that of virtual(8), with the delimiters of its service.
func TestMayHaveMailbox(t *testing.T) {
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "boxes", opstest.Pairs(`"a b"@example.com`, "ab/", "@all.example", "all/", "bob@example.com", "bob/"))
	boxes, _ := node.FSM().State().Table("boxes")

	const virtual = "virtual unix - n n - - virtual"
	for _, test := range []struct {
		delimiter string
		masterCF  string
		address   string
		want      bool
	}{
		{masterCF: virtual, address: "Bob@Example.com", want: true},
		{masterCF: virtual, address: "obb@example.com"},
		{masterCF: virtual, address: "obb@all.example", want: true},
		{masterCF: virtual, address: "a b@example.com", want: true},
		{masterCF: virtual, address: "bob+news@example.com"},
		{masterCF: virtual, delimiter: "+", address: "bob+news@example.com", want: true},
		{masterCF: virtual, delimiter: "+", address: "bob-news@example.com"},
		{masterCF: virtual, delimiter: "+-", address: "bob-news+x@example.com", want: true},
		{masterCF: virtual, delimiter: "-", address: "bob-request@example.com"},
		{masterCF: virtual + " -o recipient_delimiter=.", delimiter: "+", address: "bob.news@example.com", want: true},
		{masterCF: "local unix - n n - - local", address: "obb@example.com", want: true},
	} {
		instance := conf.Load(conf.Source{
			Parameters: map[string]string{"recipient_delimiter": test.delimiter, "owner_request_special": "yes"},
			MasterCF:   test.masterCF + "\n",
		})
		if got := mayHaveMailbox(instance, boxes, test.address); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
