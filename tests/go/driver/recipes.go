package main

import (
	"kvd"
	"kvd/recipes"
)

func (v value) queue() *recipes.Queue {
	return must(recipes.NewQueue(db, v.text(), recipes.QueueOptions{MaxAttempts: 3}))
}

func (v value) wait() recipes.Options {
	if v.number() == 0 {
		return recipes.Options{TTL: long, MaxWait: recipes.NoWait}
	}
	return recipes.Options{TTL: long, MaxWait: v.millis()}
}

func acquire(a value) (*recipes.Lock, error) {
	name, options := a.at(1).text(), a.option("wait").wait()
	if options.Owner = a.key(); a.option("shared").flag() {
		return recipes.AcquireShared(ctx, db, name, options)
	} else if permits := a.option("permits").number(); permits != 0 {
		return recipes.AcquirePermit(ctx, db, name, permits, options)
	}
	return recipes.Acquire(ctx, db, name, options)
}

func taken(name value, work *recipes.Work) list {
	return list{string(keep(name, work).Value), work.Attempt}
}

var recipeSteps = map[string]step{
	"lease":   func(a value) any { return keep(a.at(0), must(db.Grant(ctx, kvd.LeaseOptions{TTL: long}))).ID() },
	"revoke":  func(a value) any { return check(handle[kvd.Lease](a.at(0)).Close()) },
	"lock":    func(a value) any { return keep(a.at(0), must(acquire(a))).Held() },
	"release": func(a value) any { return check(handle[recipes.Lock](a.at(0)).Release()) },
	"leader": func(a value) any {
		return must(recipes.AwaitLeader(ctx, db, a.key(), recipes.Leader{}, recipes.NoWait)).Owner
	},
	"barrier": func(a value) any {
		return check(recipes.Barrier(ctx, db, a.key(), a.at(1).number(), a.option("wait").wait()))
	},
	"push":    func(a value) any { return must(a.at(0).queue().Push(ctx, a.at(1).bytes(), a.at(2).millis())) },
	"take":    func(a value) any { return taken(a.at(0), must(a.at(1).queue().Take(ctx, a.at(2).wait()))) },
	"done":    func(a value) any { return check(handle[recipes.Work](a.at(0)).Done(ctx)) },
	"retry":   func(a value) any { return check(handle[recipes.Work](a.at(0)).Retry(ctx, a.at(1).millis())) },
	"item_id": func(a value) any { return handle[recipes.Work](a.at(0)).ID },
	"cancel":  func(a value) any { return must(a.at(0).queue().Cancel(ctx, a.at(1).text())) },
	"length": func(a value) any {
		length := must(a.at(0).queue().Length(ctx))
		return list{length.Ready, length.Taken, length.Delayed}
	},
	"peek": func(a value) any {
		return each(must(a.at(0).queue().Peek(ctx, a.at(1).number())),
			func(item recipes.Item) list { return list{item.ID, string(item.Value)} })
	},
	"take_batch": func(a value) any {
		names, results := a.at(0).items(), list{}
		for i, work := range must(a.at(1).queue().TakeBatch(ctx, len(names), a.at(2).wait())) {
			results = append(results, taken(names[i], work))
		}
		return results
	},
}
