package people_test

import (
	"log"
	"os"
	"testing"
)

// postfixDir has the files of sharedHost.
var postfixDir string

func TestMain(m *testing.M) {
	os.Setenv("MAIL_CONFIG", "/nonexistent") // This hides the machine's own Postfix.
	var err error
	postfixDir, err = os.MkdirTemp("", "people")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(postfixDir)
	m.Run()
}
