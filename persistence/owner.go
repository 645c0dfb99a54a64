package persistence

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// keepOwner gives what root has made in the data directory to the directory's
// owner, whose node could not open it otherwise.
func (s *Store) keepOwner() {
	if err := keepOwner(s.cfg.Dir); err != nil {
		s.cfg.Log.Warn("files of the store belong to root, not to the owner of the directory", "error", err)
	}
}

func keepOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	top, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uid, gid := owner(top)
	if uid == 0 {
		return nil
	}
	give := func(name string, d fs.DirEntry, err error) error {
		if err == nil {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				if has, _ := owner(info); has != uid {
					err = os.Lchown(name, uid, gid)
				}
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // Badger removes files meanwhile
			return nil
		}
		return err
	}
	for _, ours := range []string{identityFile, badgerDir, ballastFile, HistoryDir} {
		err = errors.Join(err, filepath.WalkDir(filepath.Join(dir, ours), give))
	}
	return err
}
