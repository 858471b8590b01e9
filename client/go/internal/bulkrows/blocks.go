package bulkrows

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
)

const (
	blockBytes    = 64 << 10
	requestBytes  = 1 << 20
	formatDeflate = 1
)

const (
	kindValue = iota
	kindExpiring
	kindDelete
)

// Encode passes the blocks of each request to send, and returns the number of rows. TTLs begin at
// the Unix time nowMs.
func (s *Sorter) Encode(nowMs uint64, send func(blocks [][]byte) error) (count uint64, err error) {
	var e encoder
	err = s.Each(func(row Row) error {
		count++
		if e.add(row, nowMs); e.size < requestBytes {
			return nil
		}
		return send(e.take())
	})
	if rest := e.take(); err == nil && len(rest) > 0 {
		err = send(rest)
	}
	return count, err
}

type encoder struct {
	rows    []byte
	blocks  [][]byte
	size    int // of the blocks, before compression
	deflate *flate.Writer
}

func (e *encoder) add(row Row, nowMs uint64) {
	const sharedKeyBytes = 0
	e.rows = append(binary.AppendUvarint(append(e.rows, sharedKeyBytes), uint64(len(row.Key))), row.Key...)
	switch tag := uint64(len(row.Value)) * 4; {
	case row.Delete:
		e.rows = append(e.rows, kindDelete)
	case row.TTLMs != 0:
		e.rows = binary.AppendUvarint(binary.AppendUvarint(e.rows, tag+kindExpiring), nowMs+row.TTLMs)
	default:
		e.rows = binary.AppendUvarint(e.rows, tag+kindValue)
	}
	if e.rows = append(e.rows, row.Value...); len(e.rows) >= blockBytes {
		e.finishBlock()
	}
}

// finishBlock ignores errors: the level is valid, and writes to memory cannot fail.
func (e *encoder) finishBlock() {
	checksum := crc32.Checksum(e.rows, crc32.MakeTable(crc32.Castagnoli))
	header := binary.BigEndian.AppendUint32([]byte{formatDeflate}, checksum)
	block := bytes.NewBuffer(binary.AppendUvarint(header, uint64(len(e.rows))))
	if e.deflate == nil {
		e.deflate, _ = flate.NewWriter(nil, flate.BestSpeed)
	}
	e.deflate.Reset(block)
	e.deflate.Write(e.rows)
	e.deflate.Close()
	e.blocks, e.size, e.rows = append(e.blocks, block.Bytes()), e.size+len(e.rows), e.rows[:0]
}

func (e *encoder) take() (blocks [][]byte) {
	if len(e.rows) > 0 {
		e.finishBlock()
	}
	blocks, e.blocks, e.size = e.blocks, nil, 0
	return blocks
}
