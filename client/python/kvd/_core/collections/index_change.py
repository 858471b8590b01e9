"""Builds or drops an index, in transactions that any client can continue."""
from dataclasses import replace
from functools import partial

from kvd import errors
from kvd._core.collections.definition import BUILDING, DROPPING, INDEXES_MAX, READY, Definition
from kvd._core.collections.layout import Layout
from kvd._core.collections.verification import check_records
from kvd._core.connection.session import Session
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd.model import Index

DELETES_PER_STEP = 500


class IndexChange:
    def __init__(self, session: Session, layout: Layout, name: str) -> None:
        self._session, self._layout, self._name = session, layout, name
        self._cursor = layout.cursors + name.encode()

    async def create(self, index: Index) -> None:
        state: str | errors.Error
        while (state := await transact(self._session, partial(self._add, index))) == DROPPING:
            await self._finish_drop()
        while state == BUILDING:
            state = await transact(self._session, partial(self._build_step, index))
        if isinstance(state, errors.Error):
            await self._finish_drop()
            raise state

    async def drop(self) -> bool:
        if existed := await transact(self._session, self._begin_drop):
            await self._finish_drop()
        return existed

    def _set_state(self, txn: Transaction, definition: Definition, state: str) -> None:
        definition[self._name] = replace(definition[self._name], state=state)
        self._layout.write_definition(txn, definition)
        txn.delete(self._cursor)

    async def _add(self, index: Index, txn: Transaction) -> str:
        if await txn.get(self._layout.definition) is None:
            await self._layout.check_no_entries(txn)
        definition = await self._layout.read_definition(txn)
        if stored := definition.get(self._name):
            if stored.state != DROPPING and replace(stored, state=BUILDING) != index:
                raise errors.FailedPrecondition(
                    f"index {self._name!r} already exists with the fields {list(stored.fields)} "
                    f"and unique={stored.unique}: drop it first")
            return stored.state
        if len(definition) >= INDEXES_MAX:
            raise errors.LimitExceeded(
                f"index {self._name!r} would exceed the limit of {INDEXES_MAX} in a collection")
        self._set_state(txn, {**definition, self._name: index}, BUILDING)
        return BUILDING

    async def _build_step(self, index: Index, txn: Transaction) -> str | errors.Error:
        """Returns the new state, or the error that ends the build once this step has committed."""
        layout = self._layout
        _, last = await txn.get_many([layout.definition, self._cursor])
        definition = await layout.read_definition(txn)
        if definition.get(self._name) == replace(index, state=READY):
            return READY
        if definition.get(self._name) != index:
            raise errors.Aborted(f"index {self._name!r} was dropped during its build")
        start = layout.records + last + b"\0" if last else b""
        found = await check_records(layout, {self._name: index}, start, txn)
        if found.invalid:
            self._set_state(txn, definition, DROPPING)
            return found.invalid[min(found.invalid)]
        found.repair(txn)
        if found.is_last:
            self._set_state(txn, definition, READY)
            return READY
        txn.put(self._cursor, found.rows[-1][0].removeprefix(layout.records))
        return BUILDING

    async def _begin_drop(self, txn: Transaction) -> bool:
        definition = await self._layout.read_definition(txn)
        if self._name in definition:
            self._set_state(txn, definition, DROPPING)
        return self._name in definition

    async def _finish_drop(self) -> None:
        start: bytes | None = b""
        while start is not None:
            start = await transact(self._session, partial(self._drop_step, start))

    async def _drop_step(self, start: bytes, txn: Transaction) -> bytes | None:
        """Returns the start of the next step, which need not pass over the deleted keys again."""
        definition = await self._layout.read_definition(txn)
        index = definition.pop(self._name, None)
        if not index or index.state != DROPPING:
            return None
        rows = await txn.scan(self._layout.index_prefix(self._name), start=start,
                              limit=DELETES_PER_STEP)
        for entry, _ in rows:
            txn.delete(entry)
        if len(rows) == DELETES_PER_STEP:
            return rows[-1][0]
        if start:
            return b""  # an undo may have restored earlier entries
        self._layout.write_definition(txn, definition)
        txn.delete(self._cursor)
        return None
