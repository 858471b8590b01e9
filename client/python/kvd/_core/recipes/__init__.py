"""Locks, barriers and queues. Their keys are those of proto/types/recipe_keys.h."""
