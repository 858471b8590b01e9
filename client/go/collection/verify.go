package collection

import (
	"context"

	pb "kvd/kvdpb"
)

// A Report counts the findings of Verify or Repair.
type Report struct {
	Records  int
	Missing  int // entries that a record lacks
	Stale    int // entries that belong to no record
	Invalid  int // records that cannot be indexed; only a put or delete corrects them
	Examples []string
}

// Verify compares the indexes with the records, while writes continue.
func (u *untyped) Verify(ctx context.Context) (Report, error) { return u.verify(ctx, false) }

// Repair is Verify, and corrects the indexes. It never changes a record, and is not atomic.
func (u *untyped) Repair(ctx context.Context) (Report, error) { return u.verify(ctx, true) }

func (u *untyped) verify(ctx context.Context, repair bool) (report Report, _ error) {
	for request := (&pb.VerifyCollectionRequest{Name: u.nameBytes, Repair: repair}); ; {
		found, err := execute[*pb.VerifyCollectionResponse](ctx, u, request)
		if err != nil {
			return report, err
		}
		report = Report{int(found.Records), int(found.Missing), int(found.Stale), int(found.Invalid),
			append(report.Examples, found.Findings...)}
		if request.PageToken = found.NextPageToken; request.PageToken == "" {
			return report, nil
		}
	}
}
