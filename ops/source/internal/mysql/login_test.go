package mysql

import (
	"testing"

	"postraft/ops/source/internal/tablecf"
)

// TestCharacterSet ensures that the reader sets a character set exactly where Postfix does, because that also selects the collation.
func TestCharacterSet(t *testing.T) {
	for _, test := range []struct{ version, file, myCnf, want string }{
		{version: "3.11.0", myCnf: "latin1", want: "utf8mb4"},
		{version: "3.9-20240101", file: "charset = latin1", want: "latin1"},
		{version: "", want: "utf8mb4"},
		{version: "3.8.6", want: ""},
		{version: "3.7.11", myCnf: "latin1", want: "latin1"},
	} {
		file, err := tablecf.Parse("x.cf", []byte(test.file+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		file = file.ForPostfix(func() string { return test.version })
		if got := characterSet(file, options{"default-character-set": test.myCnf}); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
