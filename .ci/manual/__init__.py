"""What `.ci/site` needs beside mdBook."""
