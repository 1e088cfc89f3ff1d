package mirror

import (
	"os"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/dbfile"
)

// TestStampFiles_Damage ensures that a stamp which was intact is found to be damaged, and that it can be built again.
func TestStampFiles_Damage(t *testing.T) {
	t.Parallel()
	dir := hosttest.PostfixConfig(t, "", "")
	for _, databaseType := range []string{"hash", "lmdb", "cdb"} {
		var files StampFiles
		stamp := dict.Name{Type: databaseType, Map: dir + "/restart.stamp"}
		for _, damage := range []string{"", strings.Repeat("garbage\n", 2000)} {
			if err := files.Build(t.Context(), dir, stamp); err != nil {
				t.Fatal(err)
			}
			if !files.IsIntact(t.Context(), dir, stamp) {
				t.Errorf("%s is not intact after it was built", stamp)
			}
			if err := os.WriteFile(dbfile.FileOf(stamp.String()), []byte(damage), 0o644); err != nil {
				t.Fatal(err)
			}
			if files.IsIntact(t.Context(), dir, stamp) {
				t.Errorf("%s is intact with %d bytes of garbage", stamp, len(damage))
			}
		}
	}
}
