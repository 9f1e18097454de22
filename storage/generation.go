package storage

import (
	"errors"
	"os"
)

// generationFile is both in the store and beside it. Its number grows when samples were added to the store, first inside and
// then outside. So a store whose number is the lower one has been replaced by an earlier copy. Earlier releases change neither.
const generationFile = "generation"

// generation is guarded by DB.maintenance.
type generation struct {
	number uint64
	due    bool // the files do not cover the latest change of the store
}

// loadGeneration reports whether the store is older than the rest of the data directory.
func (db *DB) loadGeneration() (outdated bool) {
	// A corrupt file proves nothing, and is replaced.
	outside, _ := readSideFile(db.opts.FS, db.path(generationFile))
	inside, err := readSideFile(db.opts.FS, db.path(storeDir, generationFile))
	isKnown := err == nil || errors.Is(err, os.ErrNotExist)

	_, manifestSize := recordedManifest(db.opts.FS, db.path(storeDir))
	db.generation = generation{number: max(inside, outside), due: inside != outside || outside == 0 || manifestSize == 0}
	return isKnown && inside < outside
}

// advanceGeneration begins a new generation if one is due, and records the size of the manifest. After an error, the next maintenance tries again.
func (db *DB) advanceGeneration() {
	if !db.generation.due {
		return
	}

	db.generation.number++
	err := writeSideFile(db.opts.FS, db.path(storeDir, generationFile), db.generation.number)
	if err == nil {
		err = writeSideFile(db.opts.FS, db.path(generationFile), db.generation.number)
	}
	if err == nil {
		err = recordManifest(db.opts.FS, db.path(storeDir))
	}
	db.generation.due = err != nil
	if !lacksSpace(err) && !errors.Is(err, errNewManifest) { // A full disk is reported elsewhere.
		db.background("save the generation of the store", err)
	}
}
