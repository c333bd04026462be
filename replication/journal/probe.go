package journal

import "errors"

const probeFile = "probe"

// Probe returns an error unless a file in the directory can be written and synced.
func Probe(dir Dir) error {
	file, err := dir.Open(probeFile)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(zeros[:minGrowth], 0)
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), dir.Remove(probeFile))
}
