package site

import (
	"fmt"
	"path/filepath"
	"testing"

	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// TestReadPublicSource ensures that other nodes can list only the public files of this relay's configuration, and never a password.
func TestReadPublicSource(t *testing.T) {
	public := filepath.Join(t.TempDir(), "public")
	private := filepath.Join(t.TempDir(), "private")
	hosttest.WriteOldFile(t, public, "a b\n", 0o644)
	hosttest.WriteOldFile(t, private, "a b\n", 0o640)
	mainCF := fmt.Sprintf("virtual_alias_maps = hash:%s texthash:%[1]s mysql:%[1]s hash:%s\n", public, private)
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF+mainCF, hosttest.SiteMasterCF)})
	instance, err := host.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer instance.Close()
	for table, want := range map[string]string{
		"hash:" + public:     "a b\n",
		"texthash:" + public: "a b\n",
		"mysql:" + public:    "",
		"hash:" + private:    "",
		"btree:" + public:    "", // The configuration does not have this table.
	} {
		if text, err := readPublicSource(instance, table); string(text) != want {
			t.Errorf("%s: got %q, %v", table, text, err)
		}
	}
}
