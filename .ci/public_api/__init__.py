"""The parts of `.ci/public-api`."""
